import type { NodeView } from "#adapters/cluster/port.ts";
import type { Machine } from "#adapters/inventory/port.ts";
import { type ActIntent, drillRequested, ifAnswered, isBuiltinThat, isGpuRepair, isSickRepair, rebootLabelled, switchesOff } from "#events";
import type { Ports } from "../shared/define/define.ts";
import { isTalosSilent } from "../shared/probes/talos-health.ts";
import { isAutomatic, isPreflight, preparesStop, recovers } from "../shared/rules/acts.ts";
import { levelPrefix } from "../shared/rules/journals.ts";
import { hindranceOfReach } from "../shared/rules/recovery/preconditions.ts";
import { allowsRepair } from "../shared/rules/repair.ts";
import { allow, ask, type BuiltinGuard, held, wait } from "../shared/rules/verdict.ts";
import { cannotBeCut } from "../shared/rules/ways.ts";

/** Whether the action begins a graceful restart that is verified through Talos. */
function beginsPlannedRestart(intent: ActIntent): boolean {
  const { aim, own, uses } = intent.function;
  const isHard = (intent.event.data as { hard?: boolean }).hard === true;
  return preparesStop(intent) && aim === "on" && (!own || uses.includes("talos")) && !isHard;
}

/** Whether the run may restart the machine through its BMC or outlets. That needs no Talos API, and is the cure for one that has hung. */
function mayPowerCycle({ function: { acts, on, own }, step }: ActIntent, machine: Machine): boolean {
  if (cannotBeCut(machine)) return false;
  if (own) return acts.some((verb) => verb === "reset" || (switchesOff(verb) && verb !== "os-shutdown"));
  if (isBuiltinThat(isSickRepair, on)) return allowsRepair(machine, "power-cycle") || step.startsWith(levelPrefix("power-cycle"));
  if (isBuiltinThat(isGpuRepair, on) || on === rebootLabelled) return (machine.gpuFaults?.upTo ?? "reboot") !== "reboot";
  return acts.includes("power-off");
}

function concerns(intent: ActIntent): boolean {
  const { hasCut, observed, verb } = intent;
  // Readiness applies the same precondition itself, because the cache of verdicts does not follow its record.
  if (isPreflight(intent) || hasCut || observed.is === "done" || observed.isNeedless) return false;
  return recovers(intent) ? verb === "cordon" || switchesOff(verb) : beginsPlannedRestart(intent);
}

/**
 * Protects a machine whose Talos API has been silent for five minutes while its Node was Ready. A restart that needs Talos is refused before
 * the drain, or waits if it is automatic. A power cycle is allowed. If the kubelet's port was silent too, a recovery asks for approval
 * unless the machine is off.
 */
export function outOfReachGuard(
  { history, inventory, power, talos }: Pick<Ports, "history" | "inventory" | "power" | "talos">,
  nodeOf: (machine: string) => Promise<NodeView | undefined>,
): BuiltinGuard {
  return {
    name: "out-of-reach",
    concerns,
    withdrawsQuestions: true,
    async check(intent) {
      if (!concerns(intent) || talos.absent) return allow("this action does not depend on reaching Talos");
      const record = await history.outOfReach(intent.machine);
      if (!record) return allow("Talos was not silent while the Node was Ready");
      const machine = inventory.machine(intent.machine);
      const node = await ifAnswered(() => nodeOf(machine.name));
      const { why } = hindranceOfReach(record, machine, node);
      if (recovers(intent)) {
        if (!record.isKubeletSilent) return allow("its kubelet answered while the Node was Ready");
        if (cannotBeCut(machine)) return allow("Lightsout cannot force it off");
        if ((await ifAnswered(() => power.of(machine.name).state()))?.state === "off") return allow("it is already off");
        return {
          ...ask(
            `it may still be running its pods: ${why}. Before you approve, check it through a control plane, with talosctl --endpoints`,
          ),
          about: ["silent-ports"],
        };
      }
      // A drill takes the silence of the machine's ports as evidence that its power is off.
      const isBlindDrill = intent.function.on === drillRequested && record.isKubeletSilent;
      if (mayPowerCycle(intent, machine) && !isBlindDrill) return allow("a power cycle does not need Talos");
      if (node && node.ready !== "true") return allow("its Node is not Ready, so a restart may help");
      if (!(await isTalosSilent(machine, node, talos))) return allow("Talos answers now");
      const restart = cannotBeCut(machine) ? "restart the machine manually" : `run lightsout power cycle ${machine.name}`;
      const reason = `this restart needs Talos, but ${why}. Check the firewall and the route. If the Talos API has hung, ${restart}`;
      return isAutomatic(intent) ? wait(reason) : held(intent, reason);
    },
  };
}
