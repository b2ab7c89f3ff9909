// No second restart for one reason, whoever wrote the function.
import { reviveRequested } from "../../catalogue/power.ts";
import { functionsIn } from "../../chain.ts";
import { isRecovery } from "../../incidents.ts";
import { type Entry, journalSubject, readJournal, runIdOf, runOfSource } from "../../journal.ts";
import { hasActed, lastStart, openObligations } from "../../journal-queries.ts";
import { restartedBy, restartedOtherwise, restartsMachine, siteEmitter } from "../../restarts.ts";
import { createRuns, maxClockSkewMs } from "../../runs.ts";
import { deciderOf, isUnattended, senders } from "../../senders.ts";
import { isBuiltinThat } from "../../shadowing.ts";
import { elapsedSince } from "../../uptime.ts";
import type { RunContext, RuntimeContext } from "../context.ts";
import { RunEnd } from "../control.ts";
import type { FunctionSpec } from "../function.ts";
import type { ActVerb } from "../permit.ts";
import { retryStore, unlessEnded, withinTime } from "./waits.ts";

type Started = Extract<Entry, { is: "started" }>;

const changesSystem: readonly ActVerb[] = ["upgrade", "rollback", "apply-config", "configure", "os-reset", "flash", "set-bios"];
/** No boot is this short, so a younger event needs no look at the machine. */
const shortestBootMs = 10_000;
const lookMs = 10_000;

/**
 * Whether any restart does the function's job. The other built-in functions check for themselves whether their work is done: an upgrade
 * reads the version, a recovery probes the machine, and a revival asks the BMC.
 */
function isFulfilledByRestart(spec: FunctionSpec): boolean {
  if (!restartsMachine(spec)) return false;
  if (spec.own === "added") return true;
  return !isBuiltinThat(isRecovery, spec.on) && spec.on !== reviveRequested && !spec.acts.some((verb) => changesSystem.includes(verb));
}

/** Site code that recovers a machine is paced as Lightsout's, but need not check for itself whether the machine has restarted. */
const mayBeSkipped = ({ event, runtime, spec }: RunContext): boolean =>
  senders[deciderOf({ event, function: spec }, runtime.specs)].isSkippedAfterRestart || isUnattended({ event });

/**
 * Ends a run as `needless` if no person has ordered it, it has changed nothing yet, and something else has restarted its machine since its
 * event. A built-in run that a site's function has requested also answers for that function's event.
 */
export async function endIfRestarted(context: RunContext): Promise<void> {
  const { journal, runtime, spec } = context;
  const { entries } = journal;
  const [own] = entries;
  if (own?.is !== "started" || !isFulfilledByRestart(spec) || !mayBeSkipped(context)) return;
  if (hasActed(entries) || openObligations(entries).some(({ run }) => run === undefined)) return;
  const isRequest = spec.own !== "added" && siteEmitter(context, runtime.specs) !== undefined;
  const parent = isRequest ? await retryStore(context, () => parentOf(runtime, own)) : undefined;
  for (const origin of parent ? [parent, own] : [own]) {
    const reason = await restartSince(context, origin);
    if (reason !== undefined && !(await retryStore(context, () => hasCausedRestart(context, origin))))
      throw new RunEnd({ kind: "finish", status: "ok", code: "needless", reason });
  }
}

/** Says who has restarted the run's machine since the event of `origin` was accepted. */
async function restartSince(context: RunContext, origin: Started): Promise<string | undefined> {
  const { name, runtime, spec } = context;
  const { key: machine } = name;
  const { anew } = await retryStore(context, () => runtime.ledger.of(machine));
  if (anew && anew.position >= origin.position) return restartedBy(anew.run, machine);
  const witness = runtime.guards.find((guard) => guard.restartedWithin);
  if (!witness) return undefined;
  const agoMs = await retryStore(context, () => eventAgeMs(runtime, origin));
  if (agoMs < shortestBootMs) return undefined;
  const look = async (signal: AbortSignal) => witness.restartedWithin?.(machine, agoMs, signal);
  const seen = await unlessEnded(context, (leftBehind) => withinTime(context, lookMs, look, leftBehind).catch(() => undefined));
  // A built-in function sees this restart too, and waits until the machine is back.
  if (!seen || (!seen.isBack && spec.own !== "added" && origin.position === context.position)) return undefined;
  return anew?.ended !== undefined && anew.ended >= origin.position ? restartedBy(anew.run, machine) : restartedOtherwise(machine);
}

/** The event may be older than its run, if no instance was running. */
async function eventAgeMs({ clock, store }: RuntimeContext, started: Started): Promise<number> {
  const [record] = await store.log.read("events", ">", { after: started.position - 1, limit: 1 });
  return record?.seq === started.position ? clock.now() - record.time : elapsedSince(started, clock);
}

/** The start of the run that emitted this run's event. */
async function parentOf({ site, store }: RuntimeContext, { event }: Started): Promise<Started | undefined> {
  const [run, id] = [runOfSource(site, event.source), functionsIn(event).at(-1)];
  const [record] = run === undefined || id === undefined ? [] : await store.log.read("journal", journalSubject(id, run), { limit: 1 });
  const entry = record?.data as unknown as Entry | undefined;
  return entry?.is === "started" ? entry : undefined;
}

/** Whether the run `origin`, or a run that descends from it, has restarted the machine. Then a further restart is the function's intention. */
async function hasCausedRestart({ name, runtime }: RunContext, origin: Started): Promise<boolean> {
  const { site, store } = runtime;
  const originRun = runIdOf(site, origin.function, origin.event.source, origin.event.id);
  for (const { event, outcome, run, subject } of await createRuns(store).since(origin.at - maxClockSkewMs, name.key)) {
    const mayDescend = run === originRun || runOfSource(site, event.source) !== undefined;
    if (!mayDescend || outcome?.code === "needless") continue;
    const { entries } = await readJournal(store, subject);
    let ancestor = entries[0]?.is === "started" && lastStart(entries) ? entries[0] : undefined;
    while (ancestor && ancestor.position > origin.position) ancestor = await parentOf(runtime, ancestor);
    if (ancestor?.id === origin.id) return true;
  }
  return false;
}
