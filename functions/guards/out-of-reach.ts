import type { NodeView } from "#adapters/cluster/port.ts";
import { type ActIntent, ifAnswered, switchesOff } from "#events";
import type { Ports } from "../shared/define/define.ts";
import { isTalosSilent } from "../shared/probes/talos-health.ts";
import { isAutomatic, isPreflight, preparesStop, recovers, revives } from "../shared/rules/acts.ts";
import { hindranceOfReach } from "../shared/rules/recovery/preconditions.ts";
import { allow, ask, type BuiltinGuard, held, wait } from "../shared/rules/verdict.ts";
import { cannotBeCut } from "../shared/rules/ways.ts";

/** Whether the action begins a graceful restart that is verified through Talos. A hung BMC must be revived before `--hard` can work. */
function beginsPlannedRestart(intent: ActIntent): boolean {
  const { aim, own, uses } = intent.function;
  const isHard = (intent.event.data as { hard?: boolean }).hard === true;
  return preparesStop(intent) && aim === "on" && (!own || uses.includes("talos")) && !isHard && !revives(intent);
}

function concerns(intent: ActIntent): boolean {
  const { hasCut, observed, verb } = intent;
  // Readiness applies the same precondition itself, because the cache of verdicts does not follow its record.
  if (isPreflight(intent) || hasCut || observed.is === "done" || observed.isNeedless) return false;
  return recovers(intent) ? verb === "cordon" || switchesOff(verb) : beginsPlannedRestart(intent);
}

/**
 * Protects a machine whose Talos API has been silent for five minutes while its Node was Ready. Planned restarts are refused before the
 * drain, except with `--hard`, and automatic repairs wait. If the kubelet's port was silent too, a recovery asks for approval unless the
 * machine is off.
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
      if (node && node.ready !== "true") return allow("its Node is not Ready, so a restart may help");
      if (!(await isTalosSilent(machine, node, talos))) return allow("Talos answers now");
      const advice = `Fix the firewall or the route. To restart it without a drain: lightsout power cycle ${machine.name} --hard`;
      const reason = `a restart could not be verified: ${why}. ${advice}`;
      return isAutomatic(intent) ? wait(reason) : held(intent, reason);
    },
  };
}
