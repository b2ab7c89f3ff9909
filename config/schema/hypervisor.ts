import type { AnyBmc } from "#adapters/power/drivers.ts";
import type { MachineDefaults, Pool, WrittenMachine } from "./machine.ts";
import type { ConfigFinding } from "./problem.ts";

/** The default liveness check of a hypervisor. */
export const proxmoxPort = "tcp:8006";

/** The keys that need a Node or Talos. */
const nodeKeys = ["talos", "gpus", "gpuFaults", "repair", "checks", "firmware", "coldUpgrade", "cutRestarting", "evictAfter"] as const;

/** What a hypervisor inherits from `defaults` or its pool. These are usually written for its VMs, with the login of Proxmox as `bmc`. */
export function forHypervisor<Level extends MachineDefaults | Pool>(level: Level): Level {
  const skipped: readonly string[] = level.bmc?.kind === "proxmox" ? [...nodeKeys, "bmc", "alive", "bootTime", "offFor"] : nodeKeys;
  return Object.fromEntries(Object.entries(level).filter(([key]) => !skipped.includes(key))) as Level;
}

/** Reports what a machine with `role: hypervisor` lacks, or must not have. */
export function checkHypervisor(
  written: WrittenMachine,
  { bmc, mains }: { readonly bmc?: AnyBmc; readonly mains?: readonly unknown[] },
  report: (finding: ConfigFinding) => void,
): void {
  for (const key of nodeKeys.filter((one) => written[one])) {
    report({ path: [key], message: "This does not apply to a hypervisor, which is no Node", fix: "Remove the key" });
  }
  if (bmc?.kind === "proxmox" || !(bmc ?? mains ?? written.bmc ?? written.mains)) {
    report({ path: ["bmc"], message: "A hypervisor needs its own BMC or outlet", fix: "Set bmc to the host's BMC, or mains to its plug" });
  }
  if (written.carriesLightsout === undefined) {
    report({
      path: ["carriesLightsout"],
      message: "Lightsout cannot tell whether it runs on this hypervisor",
      fix: "Set carriesLightsout: true if Lightsout or its store can run on this host or in one of its guests, and false otherwise",
    });
  }
}
