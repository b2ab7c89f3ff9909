// The preconditions for treating a silent machine as lost, which are checked before any guard. A recovery applies them to fresh readings,
// and readiness to stored readings.
import type { Activity } from "#adapters/power/port.ts";
import type { ReasonKey } from "../readiness-reasons.ts";

/** A precondition of a recovery that does not hold. */
export interface Hindrance {
  readonly code: ReasonKey;
  readonly why: string;
}

/**
 * Why the activity that the BMC reports rules out a power cycle; `undefined` if it does not.
 *
 * @param activity the reading, or why there is none
 * @param mayCutBoot evidence allows interrupting a boot
 */
export function hindranceOfActivity(activity: Activity | string, mayCutBoot = false): Hindrance | undefined {
  if (typeof activity === "string") return { code: "bmc-activity", why: activity };
  if (activity.firmwareUpdate) return { code: "firmware", why: `a firmware update is running: ${activity.raw}` };
  if (activity.busy !== undefined) return { code: "bmc-busy", why: activity.busy };
  return activity.booting && !mayCutBoot ? { code: "bmc-booting", why: `it is booting: ${activity.raw}` } : undefined;
}

/** Talos reboots a machine whose configuration stops its boot. The silence during that reboot is no reason for a power cycle. */
export const hindranceOfDiagnosis = (diagnosis: { readonly code: string; readonly summary: string } | undefined): Hindrance | undefined =>
  diagnosis?.code === "configuration-failed" ? { code: "misconfigured", why: diagnosis.summary } : undefined;

/** A machine that cannot be probed proves nothing by its silence. */
export const withoutAddress: Hindrance = { code: "no-address", why: "the address of its operating system is not known" };
