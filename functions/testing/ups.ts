import type { Ups, UpsReading } from "#adapters/ups/port.ts";
import { LightsoutError } from "#events";

/** A UPS that reports what a test sets. It starts on utility power, fully charged. */
export interface FakeUps extends Ups {
  /** Sets the status words, such as `OB LB`, and the given numbers. The other numbers stay. */
  set(status: string, numbers?: Omit<UpsReading, "status">): void;
  /** While true, the UPS cannot be read. */
  silent: boolean;
}

/** Creates a fake UPS. */
export function createFakeUps(): FakeUps {
  let reading: UpsReading = { status: ["OL"], charge: 100, runtimeMs: 1_800_000, watts: 900 };
  const ups: FakeUps = {
    silent: false,
    set(status, numbers) {
      reading = { ...reading, ...numbers, status: status.split(" ") };
    },
    async read() {
      if (ups.silent) throw new LightsoutError("LO_UPS", "the fake UPS cannot be read: ERR DATA-STALE");
      return reading;
    },
  };
  return ups;
}
