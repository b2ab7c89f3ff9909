// The preconditions for treating a silent machine as lost, which are checked before any guard. A recovery applies them to fresh readings,
// and readiness to stored readings.
import type { NodeView } from "#adapters/cluster/port.ts";
import type { Machine } from "#adapters/inventory/port.ts";
import type { Activity } from "#adapters/power/port.ts";
import type { LifeMark } from "#events";
import type { ReasonKey } from "../readiness-reasons.ts";

/** A precondition of a recovery that does not hold. */
export interface Hindrance {
  readonly code: ReasonKey;
  readonly why: string;
}

/**
 * Why the activity that the BMC reports rules out a power cycle; `undefined` if it does not.
 *
 * @param mayCutBoot evidence allows interrupting a boot
 */
export function hindranceOfReport(activity: Activity, mayCutBoot = false): NonNullable<LifeMark["activity"]> | undefined {
  if (activity.firmwareUpdate) return { code: "firmware", why: `a firmware update is running: ${activity.raw}` };
  if (activity.busy !== undefined) return { code: "bmc-busy", why: activity.busy };
  return activity.booting && !mayCutBoot ? { code: "bmc-booting", why: `it is booting: ${activity.raw}` } : undefined;
}

/** Like `hindranceOfReport`. A string says why there is no reading. */
export const hindranceOfActivity = (activity: Activity | string, mayCutBoot = false): Hindrance | undefined =>
  typeof activity === "string" ? { code: "bmc-activity", why: activity } : hindranceOfReport(activity, mayCutBoot);

/** Talos reboots a machine whose configuration stops its boot. The silence during that reboot is no reason for a power cycle. */
export const hindranceOfDiagnosis = (diagnosis: { readonly code: string; readonly summary: string } | undefined): Hindrance | undefined =>
  diagnosis?.code === "configuration-failed" ? { code: "misconfigured", why: diagnosis.summary } : undefined;

/** A machine that cannot be probed proves nothing by its silence. */
export const withoutAddress: Hindrance = { code: "no-address", why: "the address of its operating system is not known" };

/** A machine whose Talos API stayed silent while its kubelet renewed its lease. */
export interface OutOfReach {
  /** The first unanswered check, in wall clock milliseconds. */
  readonly since: number;
  /** The kubelet's port was silent too, so nothing tells a hang of this machine from a stopped kubelet. */
  readonly isKubeletSilent: boolean;
}

/** Silence is evidence only on a path that worked while the machine was Ready. */
export function hindranceOfReach({ isKubeletSilent }: OutOfReach, machine: Machine, node: NodeView | undefined): Hindrance {
  const ports = isKubeletSilent ? "ports 50000 (Talos) and 10250 (kubelet)" : "port 50000 (Talos)";
  const address = machine.address ?? node?.addresses[0] ?? "its address";
  return { code: "out-of-reach", why: `Lightsout got no answer from ${address} on TCP ${ports} even while the Node was Ready` };
}
