import { createDice } from "#test/fuzz/mutate.ts";
import { inFirmware } from "./firmware.ts";
import { draw } from "./happenings.ts";
import { holders, inRemovals } from "./removals.ts";
import type { History } from "./simulation.ts";

/** The histories of lower seeds stay as they are. */
const firstWithFirmware = 5_000_000;

/** Gives the seeds with maintenance firmware rollouts and removals, with their own dice. Half of them come just before another happening. */
export function withFirmwareAndRemovals(history: History): History {
  const { capacity, days, happenings, maintenance, seed } = history;
  if (seed < firstWithFirmware || !maintenance || capacity) return history;
  const dice = createDice(seed + 83_000_000);
  const names = ["worker-1", ...holders, "worker-6"];
  const more = draw(dice, days, names, { ...inFirmware, ...inRemovals }).flatMap((one, index) => {
    const other = index % 6 === 3 ? happenings[dice(happenings.length)] : undefined;
    if (other) return { ...one, at: Math.max(600, other.at - dice(300)), ...(names.includes(other.machine) && { machine: other.machine }) };
    return index % 6 === 0 ? one : [];
  });
  return { ...history, firmware: true, removals: true, happenings: [...happenings, ...more].toSorted((one, other) => one.at - other.at) };
}
