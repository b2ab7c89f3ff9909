import { type Act, type Observation, RefusedError } from "#events";
import type { Ports } from "../define/define.ts";
import { isForbidden } from "../probes/boot-marker.ts";
import { reboot } from "./talos.ts";

/** Refuses a task that Talos would forbid only after the run has changed the machine. */
export function requireTalosRole(role: "os:admin" | "os:operator", task: string, { talos }: Ports): void {
  if (talos.absent) return;
  const { roles } = talos.credential();
  if (roles.includes(role) || roles.includes("os:admin")) return;
  throw new RefusedError(`${task} needs the Talos role ${role}, and the talosconfig has ${roles.join(", ") || "no role"}`, {
    hint: `Create a talosconfig with that role: talosctl config new --roles ${role}`,
  });
}

/** The boot that a reboot is meant to end. */
export interface KnownBoot {
  readonly machine: string;
  /** From Talos or from the Node; empty if neither reports it. */
  readonly bootId: string;
  readonly bootMarker?: string | null | undefined;
}

/** Reboots through the firmware. Before Talos 1.14, os:operator may reboot a machine, but not read its boot id. */
export function rebootThroughFirmware(boot: KnownBoot, ports: Ports): Act {
  const act = reboot(boot.machine, boot.bootId, "power-cycle", ports);
  const withFallback =
    (check: Act["observe"], isSent: boolean): Act["observe"] =>
    async (signal) => {
      try {
        return await check(signal);
      } catch (error) {
        if (!isForbidden(error)) throw error;
        return await observeWithoutBootId(boot, isSent, ports, signal);
      }
    };
  return { ...act, before: withFallback(act.before ?? act.observe, false), observe: withFallback(act.observe, true) };
}

async function observeWithoutBootId(boot: KnownBoot, isSent: boolean, ports: Ports, signal: AbortSignal): Promise<Observation> {
  const os = ports.talos.of(boot.machine);
  const { stage } = await os.status(signal);
  if (isSent && (stage === "rebooting" || stage === "shutting-down")) return { is: "done", seen: `it is ${stage}` };
  const judge = (isSameBoot: boolean): Observation =>
    isSameBoot ? { is: "not-done", seen: `${stage}, in the same boot` } : { is: "done", seen: "it runs in a new boot" };
  if (boot.bootMarker) return judge((await os.bootMarker(signal)) === boot.bootMarker);

  const node = await ports.cluster.node(boot.machine, signal);
  if (!node || boot.bootId === "") return { is: "cannot-tell", seen: "only os:admin may read its boot id, and no Node reports it" };
  if (node.bootID !== boot.bootId) return judge(false);
  // A Node keeps its old boot id until the kubelet of the new boot reports.
  const isCurrent = stage === "running" && node.ready !== "unknown";
  return isCurrent ? judge(true) : { is: "cannot-tell", seen: `${stage}, and its Node may still show an earlier boot` };
}
