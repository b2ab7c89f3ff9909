import type { OperatorApi, RunDetails, RunLine, StepLine, StepNote } from "#adapters/operator/port.ts";
import {
  builtinTypeOf,
  counted,
  type Entry,
  endingText,
  humanDuration,
  isDecidedByPerson,
  isRecovery,
  longStepMs,
  noAnswer,
  openObligations,
  outcomeOfRun,
  type RunSummary,
  runOfSource,
  type Titled,
  undoneIn,
  waitsFor,
} from "#events";
import { actWords } from "../../shared/previews/words.ts";
import { fieldsOf, sawReady } from "../../shared/rules/journals.ts";
import type { TraitsById } from "../../shared/rules/traits.ts";
import { headlineOf } from "../story.ts";
import { findingsOf, probeIn } from "./question.ts";
import { guardWait, timeOf } from "./tiles.ts";

/** A run as lists show it. */
function lineOf(summary: RunSummary, traitsOf: TraitsById): RunLine {
  const { function: name, key, nextWake, reason, run, startedAt, status, updatedAt } = summary;
  const about = {
    id: run,
    function: name,
    key,
    says: headlineOf(summary, traitsOf),
    startedAt: Date.parse(startedAt),
    updatedAt: Date.parse(updatedAt),
  };
  if (status !== "finished") {
    const isBlocked = (summary.guard ?? summary.behind) !== undefined || undefined;
    return { ...about, open: true, status, reason: guardWait(summary) ?? reason, nextWake: timeOf(nextWake), isBlocked };
  }
  const outcome = outcomeOfRun(summary) ?? { status: "failed" };
  // A machine that came back by itself has still failed, and its recovery is the only entry about that.
  const isNeedless = outcome.status === "ok" && (outcome.idle || outcome.code === "needless") && !isRecovery(builtinTypeOf(summary.event));
  return { ...about, open: false, status: outcome.status, reason: endingText(outcome), ...(isNeedless && { isNeedless }) };
}

/** Looking up a run's cause takes one read of the store, and a rollout or a mass failure can start thousands of runs. */
const maxCauses = 100;

/** Formats runs for a list. Only the first `maxCauses` runs get their cause. */
export const linesOf = (
  runs: readonly RunSummary[],
  { rollout, story }: Pick<OperatorApi, "rollout" | "story">,
  traitsOf: TraitsById,
): Promise<RunLine[]> =>
  Promise.all(
    runs.map(async (run, index) => {
      const progress = run.status === "finished" ? undefined : (await rollout?.(run))?.says;
      return {
        ...lineOf(run, traitsOf),
        cause: index < maxCauses ? (await story?.(run))?.cause.text : undefined,
        ...(progress && { progress }),
      };
    }),
  );

/** Limits the steps that are shown, because a rollout has several steps for each machine. */
const maxSteps = 300;

/** A run's journal, step by step. */
export function detailsOf(summary: RunSummary, journal: readonly Entry[], site: string, traitsOf: TraitsById): Omit<RunDetails, "toCome"> {
  const waits = waitsFor(journal);
  const steps = stepsOf(journal);
  return {
    ...lineOf(summary, traitsOf),
    parent: runOfSource(site, summary.event.source),
    steps: steps.slice(-maxSteps),
    earlier: Math.max(0, steps.length - maxSteps),
    obligations: openObligations(journal),
    evidence: findingsOf(journal),
    parked: waits?.is === "parked" ? { step: waits.step, title: steps.at(-1)?.title, reason: waits.reason, undo: waits.undo } : undefined,
    decisions: journal.filter((entry) => entry.is === "decided").map(decisionOf),
  };
}

function decisionOf({ approved, at, digest, who }: Extract<Entry, { is: "decided" }>): RunDetails["decisions"][number] {
  return { approved, at, digest, who, ...(!isDecidedByPerson({ who }) && { lapsed: who === noAnswer ? "unanswered" : "overtaken" }) };
}

type OfStep = Titled<Extract<Entry, { step: string }>>;
type Group = { readonly name: string; readonly from: number; readonly entries: OfStep[]; clears?: boolean };

/** Groups consecutive journal entries of the same step into one line. */
function stepsOf(journal: readonly Entry[]): StepLine[] {
  const groups: Group[] = [];
  for (const [index, entry] of journal.entries()) {
    const before = journal[index - 1];
    const after = journal[index + 1];
    if (!("step" in entry)) continue;
    const name = entry.is === "judged" && after?.is === "asked" ? after.step : entry.step;
    const last = groups.at(-1);
    const group: Group = last?.name === name ? last : { name, from: before?.at ?? entry.at, entries: [] };
    if (group !== last) groups.push(group);
    group.entries.push(entry);
    group.clears ||= before?.is === "cleared";
  }
  const end = journal.find(({ is }) => is === "finished")?.at;
  const probe = probeIn(journal);
  return groups.map((group, index) => {
    const { entries, from, name } = group;
    const last = entries.at(-1);
    const notes = entries.flatMap((entry) => notesOf(entry, journal));
    const isOver = last?.is === "done" || last?.is === "outcome" || last?.is === "decided";
    const seen = notes.findLast(({ title }) => title === "Decision") ?? (last?.is === "asked" ? undefined : notes.at(-1));
    const proves = entries.some((entry) => entry === probe || sawReady(entry));
    return {
      name,
      title: last?.title,
      ...(isBookkeeping(group) && { bookkeeping: true }),
      from,
      notes,
      proves,
      is: kindOf(group),
      to: isOver ? last.at : (groups[index + 1]?.from ?? end),
      seen: seen?.text ?? "",
    };
  });
}

function isBookkeeping({ clears, entries, from }: Group): boolean {
  const isRoutine = (entry: OfStep): boolean =>
    entry.is === "waiting" ? entry.reason === entry.step : entry.is === "done" && !entry.timedOut && !undoneIn(entry);
  const last = entries.at(-1);
  return last?.is === "done" && last.bookkeeping === true && !clears && last.at - from < longStepMs && entries.every(isRoutine);
}

function kindOf({ clears, entries }: Group): StepLine["is"] {
  const has = (...kinds: Entry["is"][]) => entries.some(({ is }) => kinds.includes(is));
  const last = entries.at(-1);
  if (last && (last.is === "failed" || undoneIn(last))) return "fault";
  if (has("asked") || last?.is === "parked") return "ask";
  if (clears || has("intent", "outcome")) return "act";
  return has("waiting") ? "wait" : "look";
}

const outcomes = { done: "Done", already: "Already done", "not-done": "Not done", "cannot-tell": "Outcome unknown" };

const undoneTexts = { "not-done": "not done; the run continued without it", "cannot-tell": "not confirmed; it may have taken effect" };

function notesOf(entry: OfStep, journal: readonly Entry[]): StepNote[] {
  const note = (title: string, text: string, more: Partial<StepNote> = {}) => [{ at: entry.at, title, text, ...more }];
  const undone = undoneIn(entry, journal);
  if (undone) return note(outcomes[undone], undoneTexts[undone]);
  switch (entry.is) {
    case "intent":
      return [...note("Allowed", "", { verdicts: entry.verdicts }), ...note("Action", `${actWords[entry.verb]}. Before: ${entry.before}`)];
    case "outcome":
      return note(entry.code === "not-needed" ? "Not needed" : outcomes[entry.result], entry.seen);
    case "judged": {
      const against = entry.verdicts.filter(({ says }) => says !== "allow").map(({ reason }) => reason);
      return note("Blocked", against.join("; "), { verdicts: entry.verdicts });
    }
    case "waiting": {
      const limit = entry.until === undefined || entry.until - entry.at < 1000 ? "" : `up to ${humanDuration(entry.until - entry.at)}`;
      return note("Waiting", entry.reason === entry.step ? limit : entry.reason);
    }
    case "asked":
      return note("Approval request", entry.ask, { value: entry.plan });
    case "decided":
      return note("Decision", `${entry.who}: ${entry.approved ? "approved" : "declined"}${entry.note ? `, ${entry.note}` : ""}`);
    case "failed":
      return note(`Attempt ${entry.attempt} failed`, entry.error);
    case "resumed":
      return note("Resumed", "checking whether the action took effect");
    case "parked":
      return note("Paused", entry.reason);
    case "word":
      return note("Decision", `${entry.who}: ${entry.word}`);
    case "done":
      if (entry.timedOut) return note("Failed", "timed out");
      return note(
        "Finished",
        sawReady(entry) ? readyText(entry.result) : brief(entry.result),
        typeof entry.result === "object" ? { value: entry.result } : {},
      );
  }
}

function readyText(result: unknown): string {
  const { gpus } = fieldsOf(result);
  return gpus ? `Ready, with ${counted(Number(gpus), "GPU")}` : "Ready";
}

/** The display text for the codes that steps return. */
const results = new Map(Object.entries({ ours: "schedulable", theirs: "someone else’s cordon stays", already: "already done" }));

function brief(result: unknown): string {
  if (typeof result === "boolean") return result ? "yes" : "no";
  if (Array.isArray(result)) return `${result.length} found`;
  const text = fieldsOf(result).why ?? result;
  return typeof text === "string" ? (results.get(text) ?? text) : "";
}
