// The escalation levels for repairs of GPUs and of unhealthy machines. A repair tries each level once, and never returns to a weaker level.
import type { Machine } from "#adapters/inventory/port.ts";
import type { GpuRepair } from "#events";
import { wakesOnly } from "./ways.ts";

/** The ways to restart a machine, from the weakest to the strongest. */
export const restartLevels = ["reboot", "cold-cycle", "mains"] as const satisfies readonly GpuRepair["how"][];
export type RestartLevel = (typeof restartLevels)[number];

export const levelNames: Readonly<Record<RestartLevel, string>> = {
  reboot: "a reboot through the firmware",
  "cold-cycle": "a power cycle",
  mains: "an outlet power cycle",
};

/** Whether the machine has a BMC that can switch it off. */
export const hasBmcThatCuts = (machine: Machine): boolean => machine.bmc !== undefined && !wakesOnly(machine);

/** The levels up to `upTo` that the machine supports: each needs Talos, a BMC or outlets. */
export function allowedLevels(machine: Machine, upTo: RestartLevel, hasTalos: boolean): RestartLevel[] {
  const has = { reboot: hasTalos, "cold-cycle": hasBmcThatCuts(machine), mains: machine.mains !== undefined };
  return restartLevels.slice(0, restartLevels.indexOf(upTo) + 1).filter((level) => has[level]);
}

/** The weakest of the allowed levels that is stronger than all that were tried, and at least as strong as `least`. */
export function nextLevel<Level>(
  ladder: readonly Level[],
  { allowed, least, tried }: { readonly allowed: readonly Level[]; readonly tried: readonly Level[]; readonly least?: Level },
): Level | undefined {
  const aboveTried = ladder.findLastIndex((level) => tried.includes(level)) + 1;
  const from = Math.max(aboveTried, least === undefined ? 0 : ladder.indexOf(least));
  return ladder.slice(from).find((level) => allowed.includes(level));
}
