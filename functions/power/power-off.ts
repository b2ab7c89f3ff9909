import { listed, powerOffRequested, RefusedError } from "#events";
import { defineRunbook } from "../shared/define/runbook.ts";
import { previewPowerOff } from "../shared/previews/power.ts";
import { passive } from "../shared/rules/traits.ts";
import { proveGone } from "../shared/steps/alive.ts";
import { beginningAnew } from "../shared/steps/bring-back.ts";
import { detachedOrAgreed } from "../shared/steps/detached.ts";
import { takeOutOfService } from "../shared/steps/drain.ts";
import { doubtThatOff } from "../shared/steps/off.ts";
import { switchOff } from "../shared/steps/switch-off.ts";
import { requireWayToSwitchOff } from "../shared/steps/wake-only.ts";
import { fenceAndLeaveOff, noteKeptPods } from "./steps/leave-off.ts";

/**
 * Drain a machine and shut it down. The power is forced off only if the request allows it. With `fence`, the machine's pods and volumes are
 * then released.
 */
export default defineRunbook(
  {
    id: "power-off",
    revision: 7,
    ifInterrupted: beginningAnew,
    on: powerOffRequested,
    acts: ["cordon", "os-shutdown", "power-off", "force-off", "mains-off", "taint-out-of-service", "mains-on"],
    aim: "off",
    keeps: ["cordon", "no-mains", "out-of-service-taint"],
    question: (machine) => `May Lightsout power off ${machine}?`,
    timeout: "1h",
    traits: {
      operation: "a power-off",
      worksOn: "machine",
      acceptsHypervisor: true,
      takesOverFrom: [
        "node-lost",
        "recover",
        "control-plane-lost",
        "hypervisor-lost",
        "power-on",
        "power-cycle",
        "machine-reboot",
        "drill",
        "wake",
        "sleep",
      ],
      quietHours: "ignores",
      mayRestartOneOfTwo: false,
      ifParentTimesOut: "continue",
      label: "Stopping",
      undo: "on",
      phrases: passive("powered off"),
      preview: previewPowerOff,
    },
  },
  async ({ event, step, ports }) => {
    const { fence, machine, hard } = event.data;
    const warning = await requireWayToSwitchOff(machine, hard, step, ports);
    const { isCordoned, left, power, undone } = await takeOutOfService(machine, step, ports, hard);
    if (fence && undone !== undefined)
      throw new RefusedError(`${undone}. Its pods cannot be released`, {
        hint: `To force it off anyway: lightsout power off ${machine} --hard`,
      });
    if (fence && isCordoned) return await fenceAndLeaveOff(machine, step, ports);
    if (!hard && power !== "off") await detachedOrAgreed(machine, step, ports);
    // If the machine is off and the cluster does not answer, skip the power-off, because its guards would wait for the cluster.
    const outcome = power !== "off" || undone === undefined ? await switchOff(machine, hard, step, ports) : undefined;
    await proveGone(machine, step, ports);
    const wasSent = outcome?.result === "done";
    const doubt = warning ?? (hard || !wasSent ? await doubtThatOff(machine, wasSent, step, ports) : undefined);
    const kept = hard && isCordoned ? await noteKeptPods(machine, step, ports) : left && stillBound(machine, left);
    return [doubt, undone, kept].filter(Boolean).join(". ") || undefined;
  },
);

const stillBound = (machine: string, pods: readonly string[]): string =>
  `The drain left ${listed(pods)}. A StatefulSet replaces such a pod only when ${machine} is on again, or after lightsout power off ${machine} --fence`;
