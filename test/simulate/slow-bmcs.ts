import type { FakeMachine } from "#functions/testing/mod.ts";
import { type BmcTraits, requestCounts } from "#test/functions/slow-devices.ts";
import { createDice, type Dice } from "#test/fuzz/mutate.ts";
import type { Hardware } from "#test/ordinary/hardware.ts";
import { forDuration } from "./faults.ts";
import type { Happening, Kind } from "./happenings.ts";
import { gpuMachines } from "./pool.ts";
import { machineNames } from "./process.ts";
import type { Scene } from "./scene.ts";
import type { History } from "./simulation.ts";

/** The histories of lower seeds stay as they are. */
export const firstWithSlowBmcs = 8_000_000;

export const noBackstopIsReached = "no step of a built-in function reaches its backstop, unless its process stood still";

const requestTimesMs = [100, 100, 300, 1000, 1500, 2500, 4000, 6000];
const missedShares = [0, 0, 0.02, 0.1];

/** How long the machine's BMC takes for so many requests; 0 in a history without slow BMCs. */
export const timeOfRequests = (count: number, { name }: FakeMachine, { bmcs }: Pick<Scene, "bmcs">): number =>
  count * (bmcs.traitsOf(name).requestMs ?? 0);

const unplugged = new WeakSet<FakeMachine>();

export const isUnplugged = (box: FakeMachine): boolean => unplugged.has(box);

/** Takes the mains from the machine, and so from its BMC. */
export function unplug({ box, setSupply }: Hardware): void {
  unplugged.add(box);
  setSupply(false);
}

/** Undoes `unplug`. */
export function plugIn({ box, setSupply }: Hardware): void {
  if (unplugged.delete(box)) setSupply(true);
}

export const withDarkBmcs = {
  "loses power with its BMC": {
    weight: 0,
    happen({ hardwareOf, later, observed, world }, { lasts, machine }) {
      const box = world.machine(machine);
      if (box.power() === "off") return;
      observed.failed(machine);
      unplug(hardwareOf(machine));
      later(lasts, () => plugIn(hardwareOf(machine)));
    },
    tell: (happening) => `if ${happening.machine} is on: it loses its power, and so does its BMC, ${forDuration(happening)}`,
  },
} satisfies Record<string, Kind>;

const drawTraits = (dice: Dice): BmcTraits => ({
  requestMs: requestTimesMs[dice(requestTimesMs.length)],
  misses: missedShares[dice(missedShares.length)],
  requests: dice(2) === 0 ? requestCounts.dell : requestCounts.lenovo,
  seed: dice(1_000_000),
});

/**
 * Gives each BMC a speed and a share of missed calls, which last to the end of the history. Every second power loss takes the BMC with it.
 * In every second site with a pool that scales, the settled phase hangs a machine of that pool.
 */
export function withSlowBmcs(history: History): History {
  const { capacity, happenings, machines, seed, settled } = history;
  if (seed < firstWithSlowBmcs || !settled) return history;
  const dice = createDice(seed + 103_000_000);
  const names = [...machineNames(machines), ...(capacity ? gpuMachines.map(({ name }) => name) : [])];
  const darken = (one: Happening): Happening =>
    one.what === "loses power" && dice(2) === 0 ? { ...one, what: "loses power with its BMC" } : one;
  return {
    ...history,
    bmcs: Object.fromEntries(names.map((name) => [name, drawTraits(dice)])),
    happenings: happenings.map(darken),
    settled: { ...settled, happenings: settled.happenings.map(darken), ...(capacity && dice(2) === 0 && { machine: gpuMachines[0].name }) },
  };
}
