import { controlPlaneLost } from "../catalogue/cluster.ts";
import { reviveRequested } from "../catalogue/power.ts";
import type { BuiltinType } from "../catalogue/shadowing.ts";
import { type Command, commandText, lightsout, type Verb } from "../problems/command.ts";

const verbOf: ReadonlyMap<string, Verb> = new Map<BuiltinType, Verb>([
  ["node-lost", "recover"],
  ["recovery-requested", "recover"],
  ["repair-due", "repair"],
  ["repair-requested", "repair"],
  ["gpu-repair-due", "gpus repair"],
  ["gpu-repair-requested", "gpus repair"],
  ["power-off-requested", "power off"],
  ["battery-off-requested", "power off"],
  ["sleep-requested", "sleep"],
  ["drill-requested", "drill"],
  ["upgrade-requested", "upgrade"],
  ["config-apply-requested", "config apply"],
  ["firmware-update-requested", "firmware"],
  ["rebuild-requested", "rebuild"],
]);

/** The command with which a person requests what a run for this event is not allowed to do by itself. */
export function commandInstead(type: string, machine: string): Command {
  if (type === reviveRequested.type) return lightsout("revive", machine, "--confirm", machine);
  if (type === controlPlaneLost.type) return lightsout("power cycle", machine, "--hard", "--confirm", machine);
  return lightsout(verbOf.get(type) ?? "power cycle", machine);
}

/** The command line with which a person requests what a run for this event is not allowed to do by itself. */
export const orderInstead = (type: string, machine: string): string => commandText(commandInstead(type, machine));
