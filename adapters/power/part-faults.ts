import {
  alertsRecord,
  bucketCopy,
  type Hardware,
  isExplained,
  isSameJson,
  nextFaults,
  partFaultsRecord,
  powerRecord,
  type RuntimeContext,
} from "#events";

/** Stores what a reading says about a machine's faults. Without a reading, its driver cannot tell, and nothing would ever end them. */
export async function recordFaults(
  { clock, picture, store }: Pick<RuntimeContext, "clock" | "picture" | "store">,
  machine: string,
  reading: Hardware | undefined,
): Promise<void> {
  const seen = await bucketCopy(picture, "seen");
  const before = partFaultsRecord.in(seen, machine)?.faults ?? [];
  const isOff = powerRecord.in(seen, machine)?.state === "off";
  const alerts = alertsRecord.in(seen, machine)?.alerts ?? [];
  const faults = reading ? nextFaults(before, { reading, now: clock.now(), isOff, alerts }) : [];
  if (isSameJson(before, faults)) return;
  // The events of a fault that has ended must not be listed in its place.
  const ended = new Set(alerts.filter((alert) => isExplained(alert, before) && !isExplained(alert, faults)).map(({ message }) => message));
  if (ended.size > 0)
    await alertsRecord.change(store, machine, (now) => now && { machine, alerts: now.alerts.filter(({ message }) => !ended.has(message)) });
  await partFaultsRecord.change(store, machine, () => (faults.length === 0 ? null : { machine, faults }));
}
