// Decides whether something that Lightsout has done explains why a machine is silent.
import { isBuiltinThat, isRecovery, type LedgerEntry, lastDisruption, type RuntimeContext, readJournal } from "#events";
import { createTrials, isOnTrial } from "../../shared/fleet/trials.ts";
import { awaitsManualReboot } from "../../shared/rules/journals.ts";
import { lateMs } from "../../shared/rules/recovery/evidence.ts";
import { lossTimers, type Watched } from "./watched.ts";

/** A machine may renew its lease for this long after a request to shut down. */
const shutdownMs = 60_000;

/**
 * Whether a configuration is on trial, or the run that holds the machine has switched it off or restarted it. A run that only waits, or
 * only changes records in the cluster, does not explain a loss.
 */
export async function isTakenAway({ healthyAt, machine }: Watched, { claims, clock, specs, store }: RuntimeContext): Promise<boolean> {
  if (isOnTrial(await createTrials(store).of(machine), clock.now())) return true;
  const holder = await claims.holder(machine);
  if (!holder || specs.some(({ id, on }) => id === holder.function && isBuiltinThat(isRecovery, on))) return false;
  const { entries } = await readJournal(store, holder.subject);
  if (awaitsManualReboot(entries)) return true;
  const taken = lastDisruption(entries);
  return taken !== undefined && healthyAt < taken.until + shutdownMs;
}

/**
 * Whether a machine that was shut down to save battery has served again, and then failed. Firmware may start a machine as soon as power
 * returns, hours before the battery has recharged.
 */
export async function hasServedSinceShed(
  { shed, since, switched }: LedgerEntry,
  { healthyAt, isAnnounced, machine, node, renewedAt }: Watched,
  runtime: RuntimeContext,
): Promise<boolean> {
  if (!shed || isAnnounced) return false;
  // The first readings of an API that has returned may show a renewal from before the shutdown.
  if (renewedAt - (lossTimers(runtime).seeingSince ?? renewedAt) <= lateMs(node)) return false;
  // A second power failure shuts the machine down again, which changes only `switched`.
  const downAt = Math.max(Date.parse(since ?? ""), Date.parse(switched?.at ?? "") || 0);
  return healthyAt > downAt + shutdownMs && !(await runtime.claims.holder(machine));
}
