import type { RunCause, RunStory, Trusted } from "#adapters/operator/port.ts";
import type { Entry, Obligation, RunSummary, Titled, Verdict } from "#events";
import { cordonStep, humanDuration, isObject, nameToConfirm, runText, titledReason, undoneIn, undoneWords } from "#plain";
import type { Line } from "./layout.ts";
import { createProgress, type Progress } from "./progress.ts";
import { paint, timeText } from "./text.ts";
import { withValue } from "./values.ts";

/** A step and its message. Many waits repeat the step's name as their reason, so it is printed once. */
export function stepText({ step, title = step }: Titled<{ readonly step: string }>, message = ""): string {
  const detail = titledReason(message, step, title);
  return detail === title || detail.startsWith(`${title}:`) || detail === "" ? detail || title : `${title}: ${detail}`;
}

const good = (text: string) => paint("green", text);
const bad = (text: string) => paint("red", text);
const warning = (text: string) => paint("yellow", text);

export const verdictVerbs = {
  allow: "allows",
  refuse: "refuses",
  wait: "delays",
  ask: "requires approval",
  observe: "only observes",
} as const;

/** A guard's verdict as a line. */
export const verdictText = ({ guard, says, reason }: Verdict): string =>
  `${guard} ${says === "allow" ? verdictVerbs.allow : warning(verdictVerbs[says])}: ${reason}`;

/** The verdicts that block an act, refusals first. */
export const blocking = (verdicts: readonly Verdict[]): Verdict[] =>
  verdicts.filter(({ says }) => says !== "allow").toSorted((a, b) => Number(b.says === "refuse") - Number(a.says === "refuse"));

/** A line for each guard that blocks, and one for those that allow; with `all`, one for each of them too. */
export function guardLines(verdicts: readonly Verdict[], all = false): string[] {
  const [against, allowing] = [blocking(verdicts).map(verdictText), verdicts.filter(({ says }) => says === "allow")];
  if (all || allowing.length === 0) return [...against, ...allowing.map(verdictText)];
  return against.length === 0
    ? [`No guard blocks (${allowing.length} checked)`]
    : [...against, `no other guard blocks (${allowing.length} checked)`];
}

/** The trust level in force, and why it is lower than the one that was set, if so. */
export const trustLine = ({ trust, trustInForce, trustWhy }: Trusted): string =>
  trust === trustInForce ? trust : `${trustInForce}: ${trust} is set, but ${trustWhy}`;

/** What a run sets on a machine and must remove. */
const marks: Readonly<Record<Obligation["kind"], string>> = {
  cordon: "the cordon",
  "out-of-service-taint": "the out-of-service taint",
  "boot-override": "the boot override",
  arm: "the enabled network boot",
  "half-installed": "the half-installed system",
  "pending-upgrade": "the pending upgrade",
  "no-mains": "the outlets that are off",
  "no-gpu-pods": "the block of GPU pods",
};

/** What removing a cordon has found. Only somebody else's cordon is news. */
const cordons: ReadonlyMap<unknown, string> = new Map([
  ["ours", ""],
  ["theirs", "someone else's cordon stays"],
]);

/** The result of a step. Of a raw result, only its explanation is shown by default. */
function resultOf(entry: Titled<Entry>, all: boolean | undefined): unknown {
  if (entry.is !== "done" || undoneIn(entry)) return undefined;
  const { rawResult, result, step } = entry;
  if (step.endsWith(cordonStep) && cordons.has(result)) return cordons.get(result);
  if (all || !rawResult) return result;
  if (!isObject(result)) return undefined;
  // A child run that has ended without a reason has its status as the reason.
  return result.why ?? (result.reason === "ok" ? result.result : result.reason);
}

interface JournalOptions {
  /** Prints every entry, with raw results and all verdicts. */
  readonly all?: boolean | undefined;
  readonly cause?: RunCause | undefined;
  /** See `createProgress`. */
  readonly slowMs?: number;
}

/** Prints the entries of a run as they are added. */
export function createJournalPrinter(print: (...lines: Line[]) => void, now: number, options: JournalOptions): Progress<Titled<Entry>> {
  const linesOf = createJournalLines(now, options);
  const add = (entry: Titled<Entry>): void => print(...linesOf(entry));
  return options.all ? { add, flush: () => undefined } : createProgress(add, options.slowMs);
}

/** The lines of a run's journal so far. */
export function journalLines(journal: readonly Titled<Entry>[], now: number, options: JournalOptions): Line[] {
  const lines: Line[] = [];
  const printer = createJournalPrinter((...more) => lines.push(...more), now, options);
  for (const entry of journal) printer.add(entry);
  printer.flush();
  return lines;
}

/** Returns a function that gives the lines of a run's entries, in their order. A time has its date if that is not the one before. */
function createJournalLines(now: number, { all, cause }: JournalOptions): (entry: Titled<Entry>) => Line[] {
  let before = now;
  let wasReleased = false;
  const indent = 10;
  return (entry) => {
    const [time = "", day] = timeText(entry.at, before).split(" ").toReversed();
    before = entry.at;
    const head = `${paint("dim", time)}  ${entryText(entry, cause?.text, !all && entry.rawResult === true, wasReleased)}`;
    wasReleased = entry.is === "released";
    const verdicts = entry.is === "judged" || (all && entry.is === "intent") ? entry.verdicts : [];
    return [
      ...(day === undefined ? [] : [paint("dim", day)]),
      ...withValue(head, resultOf(entry, all), { all, indent }),
      ...(all ? guardLines(verdicts, true) : blocking(verdicts).map(verdictText)).map((line) => `${" ".repeat(indent)}${line}`),
    ];
  };
}

/** A reload and an orderly restart both release their runs, and the journal does not record which of them it was. */
export const releaseText = "paused for a reload or restart";

/** Why another instance has the run now. An instance that has crashed or lost its store has not released the run. */
export const takeoverText = (wasReleased: boolean): string =>
  wasReleased ? "continued after a reload or restart" : "taken over from a Lightsout instance that stopped";

function entryText(entry: Entry, cause: string | undefined, isBrief: boolean, wasReleased: boolean): string {
  switch (entry.is) {
    case "started":
      return `started: ${runText(entry)}, ${cause ?? `triggered by the event ${entry.event.type}`}`;
    case "interrupted":
      return `${warning("interrupted")}: ${entry.reason}`;
    case "restarted":
      return `restarted with revision ${entry.revision}`;
    case "fenced":
      return takeoverText(wasReleased);
    case "released":
      return releaseText;
    case "inherited":
      return `inherited cleanup from run ${entry.from.slice(0, 12)}: ${entry.obligations.map(({ kind }) => marks[kind] ?? kind).join(", ") || "nothing"}`;
    case "done": {
      const undone = undoneIn(entry);
      if (undone) return `${bad(undoneWords[undone])}  ${stepText(entry)}`;
      return `${entry.timedOut ? bad("timed out") : good("done")}  ${stepText(entry)}`;
    }
    case "failed":
      if (entry.refused !== undefined) return `${bad("refused")}  ${stepText(entry)}: ${entry.error}`;
      return `${bad("failed")}  ${stepText(entry)} (attempt ${entry.attempt}): ${entry.error}`;
    case "waiting": {
      const limit = (entry.until ?? 0) - entry.at;
      return `waiting  ${stepText(entry, entry.reason)}${limit < 1000 ? "" : `, up to ${humanDuration(limit)}`}`;
    }
    case "obliged":
      return `pending cleanup: ${marks[entry.obligation.kind] ?? entry.obligation.kind} (to do it manually: ${entry.obligation.undo})`;
    case "cleared":
      return `cleaned up: ${marks[entry.kind] ?? entry.kind}`;
    case "intent":
      if (isBrief) return `${paint("bold", "sending")}  ${stepText(entry)}`;
      return `${paint("bold", "sending")}  ${stepText(entry)}: ${entry.verb} ${entry.machine} (before: ${entry.before})`;
    case "resumed":
      return `resumed; checking whether this took effect: ${stepText(entry)}`;
    case "outcome":
      return `${entry.code === "not-needed" ? "not needed" : outcomeText(entry.result)}  ${stepText(entry, isBrief && entry.result === "done" ? "" : entry.seen)}`;
    case "judged":
      return `guards  ${stepText(entry)}${blocking(entry.verdicts).length === 0 ? ": no guard blocks" : ":"}`;
    case "asked":
      return `${warning("needs approval")}  ${stepText(entry, entry.ask)}`;
    case "decided":
      return `${entry.approved ? good("approved") : bad("declined")} by ${speaker(entry)}${entry.note === undefined ? "" : `: ${entry.note}`}`;
    case "parked":
      return `${warning("parked")}  ${stepText(entry, entry.reason)}`;
    case "word":
      return `${speaker(entry)} reported the outcome of ${stepText(entry)}: ${entry.word}`;
    case "finished":
      return `${entry.status === "ok" ? good("finished ok") : bad(`finished ${entry.status}`)}${[entry.result, entry.reason].map((text) => (text ? `: ${text}` : "")).join("")}`;
  }
}

function outcomeText(result: Extract<Entry, { is: "outcome" }>["result"]): string {
  if (result === "done" || result === "already") return good(result === "done" ? "done" : "skipped");
  return warning(result === "not-done" ? "not done" : "unknown");
}

/** Who answered, and through which entry point. */
const speaker = ({ who, door }: { readonly who: string; readonly door?: string }): string =>
  door === undefined ? who : `${who} over ${door}`;

const decideLines = (run: string, machine: string | undefined): string[] => [
  `To approve: lightsout approve ${run}${machine === undefined ? "" : ` --confirm ${machine}`}`,
  `To decline: lightsout approve ${run} --refuse`,
];

/** What a person can do next about a run that waits for them. */
export function nextLines({ key, run }: Pick<RunSummary, "key" | "run">, waiting: Extract<Entry, { is: "asked" | "parked" }>): string[] {
  if (waiting.is === "asked") {
    return [`Approval needed from ${waiting.from}: ${waiting.ask}`, ...decideLines(run, nameToConfirm(waiting.step, key))];
  }
  return [
    `The run is paused at "${stepText(waiting)}": ${waiting.reason}`,
    ...waiting.undo.map((command) => `  To undo manually: ${command}`),
    `Check the machine, then report what happened: lightsout resume ${run} happened|did-not-happen|abandon`,
  ];
}

/** A run in one line, without its reason. */
export const summaryLine = ({ run, status, step, title = step, ...about }: RunSummary): string =>
  `${run}  ${runText(about)}: ${status}${title === undefined ? "" : ` at "${title}"`}`;

/** What a run does or how it ended. A server of an earlier release tells no story. */
export const saysOf = ({ says, summary }: Partial<RunStory> & { readonly summary: RunSummary }): string =>
  says ?? `${runText(summary)}: ${summary.reason}`;
