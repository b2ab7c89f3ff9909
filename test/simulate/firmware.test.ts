import { expect, test } from "vitest";
import { noOwnFlashIsCut } from "./firmware.ts";
import type { Happening } from "./happenings.ts";
import { happening } from "./kept.ts";
import { unasked, without } from "./sabotage.ts";
import { type History, simulate } from "./simulation.ts";

const historyOf = (...happenings: Happening[]): History => ({ seed: 1, days: 0.05, machines: 6, processes: 1, firmware: true, happenings });

/** The values of `nth` that select what a machine needs. */
const [bios, bmc, unseen, bmcRestart, hostOff] = [0, 2, 4, 6, 8];
const crashing = (nth: number): Happening => happening(600, "firmware rollout with a crash", "worker-1", 20, nth);
const cutting = happening(600, "firmware rollout with a cut", "worker-1", 20, bios);

test.each([
  ["a BIOS", bios],
  ["a BMC", bmc],
  ["a BIOS that the BMC does not show", unseen],
  ["a BMC that needs a restart", bmcRestart],
  ["a BIOS of a machine that is off", hostOff],
])("the update of %s outlasts a crash during its flash", async (_, nth) => {
  const { story, violations } = await simulate(historyOf(crashing(nth)));
  const told = story.join("\n");
  expect(violations, told).toEqual([]);
  expect(told).toMatch(/worker-1 firmware-update \w+: finished ok/);
});

test.each([
  ["runs", bios],
  ["is off", hostOff],
])("a hard power cycle of a machine that %s is refused during the flash of a cancelled update", async (_, nth) => {
  const { story, violations } = await simulate({ ...historyOf({ ...cutting, nth }), days: 0.07, operator: true });
  const told = story.join("\n");
  expect(violations, told).toEqual([]);
  expect(told).toMatch(/worker-1 power-cycle \w+: finished refused.*firmware flash/);
});

test.each([
  ["has no guard for flashes", without("firmware"), cutting],
  ["takes silence for the end of a flash", unasked("firmware-update"), crashing(unseen)],
])("the judge notices a program that %s", async (_, sabotage, one) => {
  const { violations } = await simulate(historyOf(one), { only: noOwnFlashIsCut, sabotage });
  expect(violations).toMatchObject([{ invariant: noOwnFlashIsCut }]);
});
