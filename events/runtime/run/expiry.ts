// A decision expires with its facts. While a machine's BMC or outlet is silent, somebody may unplug the machine, open it and start it again.
// After a long silence, the run's approvals are therefore void, and it needs a new approval before it switches the power.
import { hypervisorLost, reviveRequested } from "../../catalogue/power.ts";
import { isBuiltinThat } from "../../catalogue/shadowing.ts";
import { longSilenceMs, type PowerSeen, powerRecord } from "../../observed/power.ts";
import type { Act, FunctionSpec, Observation } from "../../runs/function.ts";
import type { Entry, Verdict } from "../../runs/journal.ts";
import { lastAct, switchesPower } from "../../runs/journal-queries.ts";
import { type ActVerb, switchesOn } from "../../runs/permit.ts";
import { isRepair } from "../../runs/repair-kinds.ts";
import { stallOf } from "../../runs/stalls.ts";
import { isRecovery } from "../../state/incidents.ts";
import { humanDuration } from "../../util/duration.ts";
import { elapsedSince } from "../../util/uptime.ts";
import type { RunContext } from "../context.ts";
import { retryStore } from "./waits.ts";

/** The runtime's own verdict is shown like that of a guard with this name. */
const guard = "expiry";
const expiredCode = "expired";

/** Whether the function is a built-in recovery of a machine, a hypervisor or a BMC. */
export const isBuiltinRecovery = ({ hasBackstop, on }: FunctionSpec): boolean =>
  hasBackstop === true && (isBuiltinThat(isRecovery, on) || on === reviveRequested || on === hypervisorLost);

/** A shutdown or reboot through Talos needs no BMC, and reaches only a machine that is running. */
const usesPowerDevice = (verb: ActVerb): boolean => switchesPower(verb) && verb !== "os-shutdown" && verb !== "os-reboot";

const expiryIn = (entry: Entry): Verdict | undefined =>
  entry.is === "judged" ? entry.verdicts.find((verdict) => verdict.guard === guard && verdict.code === expiredCode) : undefined;

const isApproval = (entry: Entry): boolean => (entry.is === "decided" && entry.approved) || entry.is === "word";

/** The entries whose approvals have not expired. */
export const sinceExpiry = (entries: readonly Entry[]): readonly Entry[] => entries.slice(entries.findLastIndex(expiryIn) + 1);

/** Asks for approval of a power action if the run's decisions have expired, and nobody has approved anything since. */
export function verdictAfterExpiry(entries: readonly Entry[], verb: ActVerb, observed: Observation): Verdict | undefined {
  if (!usesPowerDevice(verb) || observed.is === "done") return undefined;
  const last = entries.findLast((entry) => expiryIn(entry) || isApproval(entry));
  const expiry = last && expiryIn(last);
  return expiry && { guard, says: "ask", reason: expiry.reason };
}

/** Journals that the run's decisions have expired, if they have. Call it whenever the machine's state was read before an action. */
export async function expireAfterSilence(context: RunContext, step: string, { machine, verb }: Act, observed: Observation): Promise<void> {
  const { journal, runtime, spec } = context;
  // Other runs either park when their device is silent, or are meant to outlast a power failure.
  const mayExpire = isBuiltinRecovery(spec) || (spec.hasBackstop === true && isBuiltinThat(isRepair, spec.on));
  const isRunningAgain = observed.isNeedless || (observed.is === "done" && switchesOn(verb));
  if (!mayExpire || !usesPowerDevice(verb) || isRunningAgain) return;
  const stall = stallOf(journal.entries);
  const decision = lastDecision(journal.entries, stall !== undefined);
  // An approval request that is open already must keep its identity.
  if (!decision || (!stall && expiryIn(decision))) return;
  const watched = await retryStore(context, () => powerRecord.get(runtime.store, machine));
  const silentMs = Math.max(
    stall ? elapsedSince(stall, runtime.clock) : 0,
    watchedSilenceMs(watched, elapsedSince(decision, runtime.clock), runtime.clock.now()),
  );
  if (silentMs < longSilenceMs) return;
  const reason = `The BMC or outlet of ${machine} did not respond for ${humanDuration(silentMs)}, so somebody may be working on the machine`;
  await journal.append({ is: "judged", step, verdicts: [{ guard, says: "ask", code: expiredCode, reason }] });
}

/**
 * The entry from which a silence counts; `undefined` if the run has decided nothing yet. An approval that is followed by a stall does not
 * restart the count, because it may have been given during the silence.
 */
function lastDecision(entries: readonly Entry[], isStalled: boolean): Entry | undefined {
  const switched = lastAct(entries, switchesPower);
  const renewed = entries.findLast((entry) => entry === switched || expiryIn(entry) || (!isStalled && isApproval(entry)));
  return renewed ?? (isStalled ? entries[0] : entries.find(({ is }) => is === "outcome"));
}

/** The longest silence that the power watcher has seen in the last `withinMs`. A run does not notice one while it waits for something else. */
function watchedSilenceMs({ host, longSilence, silent }: Partial<PowerSeen> = {}, withinMs: number, now: number): number {
  // A VM is silent with its host, and whoever starts a host expects its VMs back.
  if (host) return 0;
  const lengthMs = (since: string, until: number): number => until - Math.max(Date.parse(since), now - withinMs);
  return Math.max(silent ? lengthMs(silent.since, now) : 0, longSilence ? lengthMs(longSilence.since, Date.parse(longSilence.endedAt)) : 0);
}
