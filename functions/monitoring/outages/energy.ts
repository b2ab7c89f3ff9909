import { bucketCopy, powerRecord, type RuntimeContext, type Watts, wattsKey } from "#events";
import { type Learned, learnedKey } from "../../shared/records/scaling.ts";
import type { MachineLog } from "../../shared/rules/outage.ts";

/** The watt-hours that a machine's current sleep has saved by `until`; `undefined` if its idle draw is unknown. */
export type SleepSaving = (log: MachineLog, until: number, hasBooted: boolean) => number | undefined;

/** Reads the idle and standby draws from the fleet picture. */
export async function readSleepSaving({ picture }: Pick<RuntimeContext, "picture">): Promise<SleepSaving> {
  const capacity = await picture.records<unknown>("capacity");
  const seen = await bucketCopy(picture, "seen");
  return ({ machine, off }, until, hasBooted) => {
    const { bootMs = 0, idleWatts } = (capacity.get(learnedKey(machine))?.value ?? { machine }) as Learned;
    if (off?.kind !== "asleep" || idleWatts === undefined) return undefined;
    const standby = (capacity.get(wattsKey(machine))?.value as Watts | undefined)?.standby ?? 0;
    const power = powerRecord.in(seen, machine);
    // Someone may have powered the sleeping machine on.
    const onSince = power?.state === "on" ? Date.parse(power.since ?? "") : Number.NaN;
    const offUntil = Math.min(hasBooted ? until - bootMs : until, onSince > off.since ? onSince : until);
    return (Math.max(0, idleWatts - standby) * Math.max(0, offUntil - off.since)) / 3_600_000;
  };
}
