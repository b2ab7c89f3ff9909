import type { UpsReading } from "#adapters/ups/port.ts";
import { dischargesOnMains } from "./ups-status.ts";

// Some models report `OL DISCHRG` in a power failure, and others all the time. Only the charge tells them apart.

/** What was seen since a UPS began to report mains and a discharge at once. Times are wall clock milliseconds. */
export interface Discharge {
  readonly since: number;
  /** The charge with which later ones are compared, and when it was seen. */
  readonly charge?: number;
  readonly at: number;
  /** Set while the discharge has lasted, and the battery is low or its charge falls. */
  readonly isDraining?: true;
}

/** A self-test that the UPS does not announce is shorter. */
const lastsMs = 30_000;
/** The charge falls if it loses this many points in this time. A battery that is only kept below full is slower. */
const fall = { points: 3, withinMs: 15 * 60_000 };

/** The discharge after one more reading; `undefined` if the UPS reports none on mains. */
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
