import { createRecords, isPossibleDraw, type RuntimeContext, type Watts, wattsKey } from "#events";
import type { PowerStatus, Powers } from "./port.ts";

/** A reading above this, and above twice the machine's peak, counts only if the next reading is so high too. */
const doubtful = 2000;

/** Keeps the stored value unless the reading differs by more than 5 % and 2 W. */
const steady = (stored: number | undefined, reading: number): number =>
  stored !== undefined && Math.abs(reading - stored) <= Math.max(2, stored / 20) ? stored : reading;

/** The record after a reading; `undefined` if it stays as it is. */
function changed(before: Watts, state: PowerStatus["state"], reading: number | undefined): Watts | undefined {
  const { now, ...kept } = before;
  const { most, standby } = kept;
  // Many BMCs report an average, which still shows the former state just after the power was switched.
  const fits = (watts: number) => (state === "on" ? watts > 2 * (standby ?? 0) : watts <= (most === undefined ? 100 : most / 2));
  if (reading === undefined) return now === undefined ? undefined : kept;
  const learned = state === "on" ? { most: Math.max(most ?? 0, reading) } : { standby: steady(standby, reading) };
  const next = { ...kept, now: steady(now, reading), ...(fits(reading) && learned) };
  return next.now === now && next.most === most && next.standby === standby ? undefined : next;
}

/** Returns a function that reads what a machine draws, and stores it if it has changed. With an unknown state the BMC is not asked. */
export function createMeter(
  power: Powers,
  { picture, store }: Pick<RuntimeContext, "picture" | "store">,
): (machine: string, state: PowerStatus["state"], signal: AbortSignal) => Promise<void> {
  const records = createRecords<Watts>(store.kv, "capacity");
  const doubted = new Map<string, number>();
  const read = async (machine: string, most: number, signal: AbortSignal): Promise<number | undefined> => {
    const watts = await power
      .of(machine)
      .powerReading(signal)
      .then(Math.round, () => undefined);
    const last = doubted.get(machine);
    doubted.delete(machine);
    if (!isPossibleDraw(watts)) return undefined;
    if (watts <= Math.max(doubtful, 2 * most)) return watts;
    doubted.set(machine, watts);
    return last === undefined ? undefined : Math.min(last, watts);
  };
  return async (machine, state, signal) => {
    const key = wattsKey(machine);
    const known = (await picture.records<Watts>("capacity")).get(key)?.value ?? {};
    const reading = state === "unknown" ? undefined : await read(machine, known.most ?? 0, signal);
    if (!signal.aborted && changed(known, state, reading)) await records.change(key, (stored = {}) => changed(stored, state, reading));
  };
}
