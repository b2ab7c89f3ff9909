import { expect, test } from "vitest";
import { firstSightings, nextSightings } from "#functions/shared/rules/recovery/sightings.ts";

test("only a gap between two readings of Off restarts the time for which the machine has been off", () => {
  const status = { state: "off", raw: "Off" } as const;
  const first = nextSightings(firstSightings(0), { endedAt: 1000, bmc: { status, gapMs: 0 } });
  const offSinceAfter = (gapMs: number) => nextSightings(first, { endedAt: 1000 + gapMs, bmc: { status, gapMs } }).offSince;
  expect([offSinceAfter(2000), offSinceAfter(90_000)]).toEqual([1000, 91_000]);
});
