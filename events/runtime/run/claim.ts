import { type CloudEvent, stableId } from "../../catalogue/define-event.ts";
import { batteryOffRequested, powerCycle, powerOffRequested } from "../../catalogue/power.ts";
import { runSuperseded } from "../../catalogue/run.ts";
import { definitionOf, isEventOf } from "../../catalogue/shadowing.ts";
import type { Claim } from "../../runs/claims.ts";
import type { Contender } from "../../runs/function.ts";
import { type Entry, isFinished, RunLostError, readJournal, sourceOfRun } from "../../runs/journal.ts";
import { claimStep, settleStep } from "../../runs/step-names.ts";
import { machineOf, portsOf, type RunContext, type RuntimeContext } from "../context.ts";
import { RunEnd } from "../control.ts";
import { alertResolved } from "./called-off.ts";
import { recordLeftovers } from "./finish.ts";
import { withinTime } from "./limited-work.ts";
import { isResolved } from "./reason.ts";
import { endIfAsking } from "./repeats.ts";
import { pauseOf, retryStore } from "./waits.ts";

/** How soon a run that waits for its machine checks again if the machine's release does not wake it. The interval grows with the wait. */
const recheckMs = 5000;

/**
 * Claims the machine for this run before the run does anything else, and waits while another run holds it. The claim of a finished run is
 * passed on, and a run that has to give way is asked to end. A run holds no claim while it waits here, so there can be no deadlock.
 */
export async function claimMachine(context: RunContext): Promise<void> {
  const { runtime, spec, name, journal } = context;
  const machine = machineOf(spec, name.key);
  if (machine === undefined) return;
  const claim = { run: name.run, function: spec.id, subject: journal.subject };
  const urgent = isUrgent(context.event);
  let noted = false;
  const since = runtime.clock.now();
  for (;;) {
    const taken = await retryStore(context, () => runtime.claims.take(machine, claim));
    if (taken.mine) break;
    const { holder } = taken;
    const { entries } = await retryStore(context, () => readJournal(runtime.store, holder.subject));
    if (entries.length === 0 || isFinished(entries)) {
      // The holder's worker may have died before it updated the ledger, so record the holder's leftovers before its claim is passed on.
      await retryStore(context, () => recordLeftovers(runtime, { ...holder, key: machine }, machine, entries));
      await retryStore(context, () => runtime.claims.pass(machine, holder.run, claim));
      continue;
    }
    if (await retryStore(context, () => isResolved(context))) throw new RunEnd(alertResolved);
    await endIfAsking(context, holder, entries);
    if (givesWay(runtime, contenderOf(context), holder, entries)) await supersede(context, holder, claim, urgent);
    else if (isOverruled(context, holder, entries)) await supersede(context, claim, holder);
    const reason = `${machine} is busy with ${holder.function} (run ${holder.run})`;
    if (!noted) {
      await recordNotes(context, machine);
      await journal.append({ is: "waiting", step: claimStep, reason, paused: true });
    }
    noted = true;
    const pause = urgent ? recheckMs : pauseOf(context, since, recheckMs);
    context.show({ status: "waiting", reason, behind: holder.run, nextWake: runtime.clock.now() + pause });
    await context.control.wait(pause);
    context.control.boundary();
  }
  if (noted) await checkStillOwned(context, machine);
  await inheritLeftovers(context, machine);
}

const contenderOf = ({ event, journal, spec }: RunContext): Contender => ({ function: spec.id, event, entries: journal.entries });

/** Whether a request powers the machine off in any state: it has `hard` set, or a battery is running out. */
export const isUrgent = (event: CloudEvent<unknown>): boolean =>
  (isEventOf(batteryOffRequested, event) && event.lschain === undefined) ||
  ((isEventOf(powerOffRequested, event) || isEventOf(powerCycle, event)) && (event.data as { hard?: boolean }).hard === true);

/** Asks a run to end, because the machine goes to `by`. */
async function supersede(context: RunContext, { run }: Claim, by: Claim, urgent = false): Promise<void> {
  const { bus, site } = context.runtime;
  const from = { id: stableId("supersede", run, by.run), source: sourceOfRun(site, by.run) };
  await retryStore(context, () => bus.publish(runSuperseded, { run, by: by.run, function: by.function, ...(urgent && { urgent }) }, from));
}

/**
 * Whether the holder carries out a later, opposite power request that would have taken the machine over from this run. If this run kept
 * waiting, it could be carried out hours later, when somebody cancels that request.
 */
function isOverruled(context: RunContext, holder: Claim, entries: readonly Entry[]): boolean {
  const { position, runtime, spec } = context;
  const [started] = entries;
  if (started?.is !== "started" || started.position < position) return false;
  const wanted = [spec.on.intends, definitionOf(runtime.bus.known, started.event)?.intends];
  const later = { function: holder.function, event: started.event, entries };
  return wanted.includes("on") && wanted.includes("off") && runtime.precedence(later, contenderOf(context));
}

/**
 * Stops a run that another worker took over while this process was suspended. If the run has ended there, releases the machine that was
 * just claimed for it, because nobody else would.
 */
async function checkStillOwned({ journal, name, runtime }: RunContext, machine: string): Promise<void> {
  // If the store does not answer, the next journal write decides.
  if (await journal.stillOurs().catch(() => true)) return;
  try {
    const { entries } = await readJournal(runtime.store, journal.subject);
    if (isFinished(entries)) {
      await recordLeftovers(runtime, name, machine, entries);
      await runtime.claims.release(machine, name.run);
    }
  } catch {
    // The store is unreachable. The next run that wants the machine sees that this run has ended.
  }
  throw new RunLostError(name.run);
}

/** Whether the run that holds a machine, and wrote these entries, must leave the machine to `by`. */
export function givesWay(
  { precedence }: Pick<RuntimeContext, "precedence">,
  by: Contender,
  holder: Claim,
  entries: readonly Entry[],
): boolean {
  const [started] = entries;
  return started?.is === "started" && precedence(by, { function: holder.function, event: started.event, entries });
}

/**
 * Reads and journals the data that the function needs from the time of its request. After the wait for the machine it would be too late.
 */
async function recordNotes(context: RunContext, machine: string): Promise<void> {
  const { journal, runtime, spec } = context;
  const { notes } = spec;
  if (!notes || journal.entries.some((entry) => entry.is === "done" && entry.step === notes.step)) return;
  const read = (signal: AbortSignal) => notes.read(machine, portsOf(runtime, spec) as never, signal);
  const result = await withinTime(context, 5000, read).catch(() => null);
  await journal.append({ is: "done", step: notes.step, result });
}

/**
 * Inherits the marks that the previous run left on this machine. If an action of that run has an unknown outcome, waits until the action
 * must have taken effect.
 */
async function inheritLeftovers(context: RunContext, machine: string): Promise<void> {
  const { runtime, journal, name } = context;
  // If the run was resumed, `turn` already names it and nothing is written. The run has to reach its outcome even on a full disk.
  const turn = () => runtime.ledger.change(machine, (now) => (now.turn === name.run ? now : { ...now, turn: name.run }));
  const { left, unsettled } = await retryStore(context, turn);
  if (left && left.run !== name.run) {
    if (!journal.entries.some((entry) => entry.is === "inherited" && entry.from === left.run)) {
      const { run: from, ...rest } = left;
      await journal.append({ is: "inherited", from, ...rest });
    }
    await retryStore(context, () =>
      runtime.ledger.change(machine, ({ left: now, ...rest }) => (now && now.run !== left.run ? { ...rest, left: now } : rest)),
    );
  }
  if (unsettled && unsettled.run !== name.run) {
    const reason = `waiting to see whether ${unsettled.verb} from run ${unsettled.run} takes effect`;
    await journal.append({ is: "waiting", step: settleStep, reason, paused: true });
    const waitMs = (isUrgent(context.event) && unsettled.inFlightMs) || unsettled.settleMs;
    const until = runtime.clock.mono() + waitMs;
    context.show({ status: "waiting", reason, nextWake: runtime.clock.now() + waitMs });
    while (runtime.clock.mono() < until) {
      await context.control.wait(until - runtime.clock.mono());
      context.control.boundary();
    }
    await retryStore(context, () =>
      runtime.ledger.change(machine, ({ unsettled: now, ...rest }) =>
        now && now.run !== unsettled.run ? { ...rest, unsettled: now } : rest,
      ),
    );
  }
}
