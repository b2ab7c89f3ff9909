import { createRecords, isPossibleDraw, type RuntimeContext, type Watts, wattsKey } from "#events";
import { withLowPriority } from "./governor.ts";
import type { Mains, Outlet } from "./mains/port.ts";
import type { PowerStatus, Powers } from "./port.ts";

/** A reading above this, and above twice the machine's peak, counts only if the next reading is that high too. */
const outlierWatts = 2000;

/** Keeps the stored value unless the reading differs by more than 5 % and 2 W. */
const smoothed = (stored: number | undefined, reading: number): number =>
  stored !== undefined && Math.abs(reading - stored) <= Math.max(2, stored / 20) ? stored : reading;

/** The record after a reading; `undefined` if it stays as it is. */
function afterReading(before: Watts, state: PowerStatus["state"], reading: number | undefined): Watts | undefined {
  const { now, ...kept } = before;
  const { most, standby } = kept;
  // Many BMCs report an average, which still shows the former state just after the power was switched.
  const fits = (watts: number) => (state === "on" ? watts > 2 * (standby ?? 0) : watts <= (most === undefined ? 100 : most / 2));
  if (reading === undefined) return now === undefined ? undefined : kept;
  const learned = state === "on" ? { most: Math.max(most ?? 0, reading) } : { standby: smoothed(standby, reading) };
  const next = { ...kept, now: smoothed(now, reading), ...(state !== "unknown" && fits(reading) && learned) };
  return next.now === now && next.most === most && next.standby === standby ? undefined : next;
}

/** What the outlets deliver together; `undefined` unless each has a meter. */
async function outletWatts(outlets: readonly Outlet[], signal: AbortSignal): Promise<number | undefined> {
  const all = await withLowPriority(() => Promise.all(outlets.map((outlet) => outlet.watts(signal))));
  return all.length > 0 && all.every((watts) => watts !== undefined) ? all.reduce((sum, watts) => sum + watts) : undefined;
}

/**
 * Returns a function that reads what a machine draws, and stores it if it has changed. It asks the BMC if that has a meter and has reported
 * a state, and else the machine's outlets.
 */
export function createMeter(
  { mains, power }: { readonly power: Powers; readonly mains?: Mains },
  { picture, store }: Pick<RuntimeContext, "picture" | "store">,
): (machine: string, state: PowerStatus["state"], bmcHasMeter: boolean, signal: AbortSignal) => Promise<void> {
  const records = createRecords<Watts>(store.kv, "capacity");
  const outliers = new Map<string, number>();
  const plausible = (machine: string, watts: number | undefined, most: number): number | undefined => {
    const last = outliers.get(machine);
    outliers.delete(machine);
    if (!isPossibleDraw(watts)) return undefined;
    if (watts <= Math.max(outlierWatts, 2 * most)) return watts;
    outliers.set(machine, watts);
    return last === undefined ? undefined : Math.min(last, watts);
  };
  return async (machine, state, bmcHasMeter, signal) => {
    const key = wattsKey(machine);
    const known = (await picture.records<Watts>("capacity")).get(key)?.value ?? {};
    const asked =
      bmcHasMeter && state !== "unknown" ? power.of(machine).powerReading(signal) : outletWatts(mains?.outlets(machine) ?? [], signal);
    const watts = await asked.catch(() => undefined);
    const reading = plausible(machine, watts && Math.round(watts), known.most ?? 0);
    if (!signal.aborted && afterReading(known, state, reading))
      await records.change(key, (stored = {}) => afterReading(stored, state, reading));
  };
}
