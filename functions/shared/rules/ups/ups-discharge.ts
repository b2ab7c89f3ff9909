import type { UpsReading } from "#adapters/ups/port.ts";
import { dischargesOnMains } from "./ups-status.ts";

// Some models report `OL DISCHRG` in a power failure, and others all the time. Only the charge tells them apart.

/** What was seen since a UPS began to report utility power and a discharge at the same time. Times are wall clock milliseconds. */
export interface Discharge {
  readonly since: number;
  /** The reference charge with which later readings are compared, and when it was seen. */
  readonly charge?: number;
  readonly at: number;
  /** Set while the discharge has lasted at least `lastsMs`, and the battery is low or its charge is falling. */
  readonly isDraining?: true;
}

/** A discharge must last this long to count, which excludes a self-test that the UPS does not announce. */
const lastsMs = 30_000;
/**
 * The charge counts as falling if it loses this many points in this time. A battery that is only kept below full loses charge more slowly.
 */
const fall = { points: 3, withinMs: 15 * 60_000 };

/** The discharge after one more reading; `undefined` if the UPS reports no discharge on utility power. */
export function nextDischarge(
  before: { readonly discharge?: Discharge; readonly reading?: UpsReading },
  reading: UpsReading,
  now: number,
): Discharge | undefined {
  if (!dischargesOnMains(reading)) return undefined;
  const { charge, status } = reading;
  const markAt = (since: number, marked: number | undefined): Discharge => ({
    since,
    at: now,
    ...(marked !== undefined && { charge: marked }),
  });
  const known = before.discharge ?? markAt(now, before.reading?.charge ?? charge);
  if (now - known.since < lastsMs) return known;
  const hasFallen = charge !== undefined && known.charge !== undefined && known.charge - charge >= fall.points;
  if (hasFallen || (status.includes("LB") && !known.isDraining)) return { ...markAt(known.since, charge), isDraining: true };
  const isOutdated = now - known.at >= fall.withinMs && !status.includes("LB");
  return isOutdated ? markAt(known.since, charge) : known;
}
