import { unsealedEvent } from "../../bus/secrets.ts";
import type { Observation, Step } from "../../runs/function.ts";
import {
  crashedStep,
  interruptionOf,
  isCommitted,
  type PastAct,
  pastActs,
  predatesRestore,
  replayable,
  restOfWork,
  revisionOf,
  sinceBeginning,
  whyNotReplayed,
  withValidApprovals,
} from "../../runs/interruptions.ts";
import { type Entry, type InterruptionCause, sourceOfRun } from "../../runs/journal.ts";
import { inheritedRuns, openObligations } from "../../runs/journal-queries.ts";
import { switchesOff, switchesOn } from "../../runs/permit.ts";
import { createRuns, maxClockSkewMs, type RunSummary } from "../../runs/runs.ts";
import { stepTitle } from "../../runs/step-titles.ts";
import { milliseconds } from "../../util/duration.ts";
import { explain } from "../../util/errors.ts";
import { machineOf, type RunContext } from "../context.ts";
import type { End } from "../control.ts";
import type { Interrupted } from "../interruption.ts";
import { outcome, park, positionWithRetry, sleepUninterrupted } from "./act-journal.ts";
import { denialText, isDecidedByPerson, unrecordedRefusal } from "./approve.ts";
import { maxCrashes } from "./crashes.ts";
import { withinTime } from "./limited-work.ts";
import { backstop } from "./limits.ts";
import { withSlot } from "./slots.ts";
import { persist } from "./waits.ts";

/**
 * `isWhole` means that the journal has every action that the run performed. Otherwise only an operator can decide how the run continues.
 */
const causes: Readonly<Record<InterruptionCause, { readonly isWhole: boolean; why(context: RunContext): string }>> = {
  revision: {
    isWhole: true,
    why: ({ journal, spec }) =>
      `the steps of ${spec.id} changed after the run started (from revision ${revisionOf(journal.entries)} to ${spec.revision ?? 0})`,
  },
  restored: {
    isWhole: false,
    why: ({ runtime }) =>
      `the store was restored from a backup of ${runtime.restored()?.backupAt}, which does not include the run's later steps`,
  },
};

const looks = 3;
const lookAgainMs = 5000;

/**
 * Interrupts the run if its journal must not be replayed, and revokes its network boot permission. This comes before anything else, even
 * for a parked or cancelled run, so that the machine's next start cannot boot an installer that wipes it. Returns whether the run is
 * interrupted.
 */
export async function interruptIfNeeded(context: RunContext): Promise<boolean> {
  const { journal, name, runtime, spec } = context;
  const restored = runtime.restored();
  const cause = whyNotReplayed(spec, journal.entries, restored);
  if (cause === undefined) return false;
  const interrupted = { is: "interrupted", cause, reason: causes[cause].why(context) } as const;
  // A restore also interrupts a run that was interrupted before, because the run may have continued after the backup.
  if (restored && predatesRestore(journal.entries, restored)) await journal.append({ ...interrupted, position: restored.position });
  else if (!interruptionOf(journal.entries)) await journal.append(interrupted);
  if (!openObligations(journal.entries).some(({ kind }) => kind === "arm")) return true;
  await persist(context, "cannot disable network boot", () =>
    runtime.makeSafe.disarm(name.key, [name.run, ...inheritedRuns(journal.entries)]),
  );
  await journal.append({ is: "cleared", kind: "arm" });
  return true;
}

const isWhole = ({ journal }: RunContext): boolean => causes[interruptionOf(journal.entries)?.cause ?? "revision"].isWhole;

/**
 * Records an outcome for every intent that lacks one. Parks the run if the outcome of its last action is unknown and the next steps depend
 * on that outcome.
 */
export async function settleIntents(context: RunContext): Promise<void> {
  const { control, journal, runtime, spec } = context;
  if (control.stopping) control.boundary();
  await applyWordOnAct(context);
  for (const act of pastActs(journal.entries).filter((one) => !one.outcome)) {
    await journal.append({ is: "resumed", step: act.step, attempt: act.attempt });
    const reason = `${act.verb} may have been sent before Lightsout restarted; waiting to see whether it takes effect`;
    context.show({ status: "waiting", reason, step: act.step, nextWake: runtime.clock.now() + act.settleMs });
    await sleepUninterrupted(context, act.settleMs);
    await outcome(context, act, await observe(context, act));
  }
  control.boundary();
  const last = pastActs(journal.entries).at(-1);
  // An optional action that this worker sent is handled by its own step.
  if (last?.outcome?.result !== "cannot-tell" || !isWhole(context) || !isPast(journal.entries, last)) return;
  const seen = await observe(context, last);
  if (seen.is !== "cannot-tell") return outcome(context, last, seen);
  // The run will be parked anyway, and an operator will then check the machine.
  if (spec.ifInterrupted && !spec.ifInterrupted.finish && isCommitted(spec, pastActs(journal.entries))) return;
  // Pressing the power button a second time may power off a machine that is starting. Other actions check the machine before they are sent
  // again.
  if (switchesOn(last.verb) || isCommitted(spec, [last]))
    await park(context, last.step, `it is unknown whether ${last.verb} happened (${seen.seen})`, switchOnCommands(context));
}

/** Whether the action comes from the part of the journal that this worker does not replay. */
const isPast = (entries: readonly Entry[], act: PastAct): boolean => !replayable(entries).some(({ id }) => id === act.id);

async function observe(context: RunContext, act: PastAct): Promise<Observation> {
  const { journal, runtime } = context;
  if (!isWhole(context)) return { is: "cannot-tell", seen: "the machine's current state may be the result of later actions" };
  const own = sinceBeginning(journal.entries);
  const before = own.slice(
    0,
    own.findIndex(({ id }) => id === act.id),
  );
  const look = () => withinTime(context, milliseconds(backstop), (signal) => runtime.makeSafe.observe(act, before, signal));
  for (let count = 1; ; count += 1) {
    const seen = await withSlot(context, look).catch((error): Observation => ({ is: "cannot-tell", seen: explain(error) }));
    if (seen.is !== "cannot-tell" || count === looks) return seen;
    await sleepUninterrupted(context, lookAgainMs);
  }
}

/** Records an operator's decision about a parked action as its outcome, because the step that parked may never be executed again. */
async function applyWordOnAct(context: RunContext): Promise<void> {
  const own = sinceBeginning(context.journal.entries);
  const word = own.findLast(({ is }) => is === "parked" || is === "word" || is === "outcome");
  if (word?.is !== "word") return;
  const { step, who } = word;
  if (word.word === "abandon") return context.control.end({ kind: "finish", status: "cancelled", reason: `abandoned by ${who}` });
  if (step === restOfWork || step === crashedStep) return;
  const attempt = own.filter((entry) => entry.is === "intent").findLast((intent) => intent.step === step)?.attempt ?? 0;
  const is = word.word === "happened" ? "done" : "not-done";
  await outcome(context, { step, attempt }, { is, seen: `${who} says: ${word.word}` }, is === "done");
}

/** Runs in place of an interrupted run's handler. Returns `anew` when the function may restart from the top. */
export async function goOn(context: RunContext, step: Step): Promise<End> {
  const { control, event, journal, name, runtime, spec } = context;
  const { entries } = journal;
  const run: Interrupted = {
    ...{ spec, event: unsealedEvent(runtime.secrets, event), step, machine: name.key, ports: runtime.ports as never },
    acts: pastActs(entries).filter((act) => isPast(entries, act)),
    entries: sinceBeginning(entries.slice(0, entries.length - replayable(entries).length)),
    children: (which) => childrenOf(context, which),
  };
  const word = withValidApprovals(entries).findLast((entry) => entry.is === "word" && entry.step === restOfWork);
  if (word?.is === "word" && word.word === "happened") {
    const why = await runtime.makeSafe.whyIncomplete?.(run, entries.filter(({ is }) => is === "word").length);
    if (why !== undefined) return parkWithCommands(context, why);
    await runtime.makeSafe.tidy(run);
    return { kind: "finish", status: "ok", reason: `${word.who} confirmed that the work is complete` };
  }
  const sequel = word ? ({ is: "anew" } as const) : isWhole(context) ? await runtime.makeSafe.conclude(run) : ({ is: "park" } as const);
  if (sequel.is === "done") return { kind: "finish", status: "ok", reason: sequel.reason ?? "" };
  control.boundary();
  if (sequel.is === "park") return parkWithCommands(context, "why" in sequel ? sequel.why : undefined);
  const refusal = word ? undefined : await refusalOf(context, run);
  if (refusal !== undefined) return { kind: "finish", status: "denied", reason: refusal };
  await journal.append({ is: "restarted", revision: spec.revision ?? 0, position: await positionWithRetry(context) });
  return { kind: "anew" };
}

/**
 * Returns the reason to deny the run if an operator has declined an approval request and the run has not ended yet. This applies if the
 * decision arrived while no worker had the run, or if the run had at most cordoned its machine. After a restart, the run might not ask
 * again.
 */
async function refusalOf(context: RunContext, { acts, entries }: Interrupted): Promise<string | undefined> {
  const open = entries.findLast(({ is }) => is === "asked" || is === "decided");
  const unrecorded = open?.is === "asked" ? await unrecordedRefusal(context, open) : undefined;
  const recorded = acts.every(({ verb }) => verb === "cordon") ? entries.findLast((entry) => entry.is === "decided") : undefined;
  const last = unrecorded ?? recorded;
  if (!last || last.approved || !isDecidedByPerson(last)) return undefined;
  return `${stepTitle(context.spec, last.step)}: ${denialText(last)}`;
}

function parkWithCommands(context: RunContext, why: string | undefined): Promise<never> {
  const { journal, name } = context;
  const verbs = [...new Set(pastActs(journal.entries).map(({ verb }) => verb))];
  const resume = `lightsout resume ${name.run}`;
  const undo = abandonCommands(context);
  const reason = [
    `the run cannot continue because ${interruptionOf(journal.entries)?.reason}`,
    ...(verbs.length > 0 ? [`Actions ${isWhole(context) ? "so far" : "before the backup"}: ${verbs.join(", ")}`] : []),
    ...(why === undefined ? [] : [why]),
    ...(isWhole(context) ? [] : ["The run may have finished since then, so check the machine first"]),
    `To restart the run: ${resume} did-not-happen`,
    `If the work is complete: ${resume} happened`,
    `To abandon the run: ${undo.join(", then ")}`,
  ].join(". ");
  return park(context, restOfWork, reason, undo);
}

/** Parks a run that may be causing Lightsout to crash. */
export function parkAfterCrashes(context: RunContext): Promise<never> {
  const { journal, name, spec } = context;
  const last = journal.entries.findLast((entry) => "step" in entry && entry.step !== crashedStep);
  const where = last && "step" in last ? `Its last recorded step is "${stepTitle(spec, last.step)}"` : "It has recorded no step";
  const undo = abandonCommands(context);
  const reason = [
    `Lightsout crashed ${maxCrashes} times in a row while the run was executing`,
    where,
    `To retry the run: lightsout resume ${name.run} did-not-happen`,
    `To abandon the run: ${undo.join(", then ")}`,
  ].join(". ");
  return park(context, crashedStep, reason, undo);
}

function abandonCommands(context: RunContext): string[] {
  const { journal, name } = context;
  const isHalfInstalled = openObligations(journal.entries).some(({ kind }) => kind === "half-installed");
  return [`lightsout cancel ${name.run}${isHalfInstalled ? ` --confirm ${name.key}` : ""}`, ...switchOnCommands(context)];
}

/** The command that brings the machine back, if the run may have left it off. */
function switchOnCommands({ journal, name, spec }: RunContext): string[] {
  const last = pastActs(journal.entries).findLast(({ verb }) => switchesOff(verb) || switchesOn(verb));
  const mayBeOff = last && machineOf(spec, name.key) && (switchesOff(last.verb) || last.outcome?.result !== "done");
  return mayBeOff ? [`lightsout power on ${name.key}`] : [];
}

async function childrenOf({ journal, name, runtime }: RunContext, which: "open" | "all"): Promise<RunSummary[]> {
  const source = sourceOfRun(runtime.site, name.run);
  const runs = createRuns(runtime.store);
  if (which === "open") return (await runs.open()).filter((run) => run.event.source === source && run.status !== "finished");
  const since = (journal.entries[0]?.at ?? 0) - maxClockSkewMs;
  const children: RunSummary[] = [];
  for await (const run of runs.newest()) {
    if (run.status === "finished" && Date.parse(run.updatedAt) < since) break;
    if (run.event.source === source) children.push(run);
  }
  return children;
}
