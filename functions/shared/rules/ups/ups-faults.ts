import type { UpsReading } from "#adapters/ups/port.ts";
import { supplyOf } from "./ups-status.ts";

/** The status words of NUT that say that a UPS may not carry its load through a power failure. */
const meanings = {
  RB: { why: "its battery is worn out", remedy: "Replace the battery" },
  BYPASS: { why: "it is on bypass, so its battery does not protect the load", remedy: "Find out why it is on bypass, and switch it back" },
  OVER: { why: "it is overloaded", remedy: "Move some of its load elsewhere" },
  ALARM: { why: "it reports an alarm", remedy: "Read the alarm on its display or with upsc, and fix the cause" },
} as const;

/** A fault that a UPS reports about itself. */
export interface UpsFault {
  /** Identifies the fault. It does not change while the fault lasts. */
  readonly key: string;
  readonly why: string;
  readonly remedy: string;
}

/** `since` is in wall clock milliseconds. */
export interface TrackedUpsFault extends UpsFault {
  readonly since: number;
  readonly isLasting?: true;
}

/** A fault is reported only after this long, which excludes self-tests and load peaks. */
const lastingMs = 10 * 60_000;

/** The faults in one reading. */
export function faultsOf({ alarm, status }: UpsReading): UpsFault[] {
  // In eco mode, a UPS is on bypass by design, and still switches to its battery.
  const isEco = status.includes("ECO") || status.includes("HE");
  return Object.entries(meanings)
    .filter(([word]) => status.includes(word) && !(word === "BYPASS" && isEco))
    .map(([word, { remedy, why }]) =>
      // The text of an alarm may contain a measured value.
      word === "ALARM" && alarm
        ? { key: `${word} ${alarm.replace(/[\d.]+/g, "")}`, why: `${why}: ${alarm}`, remedy }
        : { key: word, why, remedy },
    );
}

/**
 * The faults after a reading. Only a reading on utility power counts: on battery, some models raise an alarm or drop their other status
 * words.
 */
export function nextUpsFaults(before: readonly TrackedUpsFault[], reading: UpsReading | string, now: number): readonly TrackedUpsFault[] {
  if (typeof reading === "string" || supplyOf(reading) !== "mains") return before;
  const shown = faultsOf(reading).map((fault): TrackedUpsFault => {
    const known = before.find(({ key }) => key === fault.key) ?? { ...fault, since: now };
    return Math.abs(now - known.since) >= lastingMs ? { ...known, isLasting: true } : known;
  });
  // A self-test clears `RB` until the battery fails the test again, so earlier faults are kept during the test.
  const untested = reading.status.includes("CAL") ? before.filter(({ key }) => !shown.some((fault) => fault.key === key)) : [];
  return [...shown, ...untested];
}
