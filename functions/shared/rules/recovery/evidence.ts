// Rules for when evidence from the BMC may end a silent machine's grace period early.
import type { NodeView, PodView } from "#adapters/cluster/port.ts";
import type { BootSignalKind, BootSignals } from "#adapters/power/port.ts";
import { type BootHardware, beforeBootMs, isSameHardware, margin } from "./patience.ts";

/**
 * `off`: the BMC proves that the machine is off. `hung`: the machine's boot signal has not changed. `restarting`: the signal has changed,
 * and `cutRestarting` is set for the machine.
 */
export type EarlyVerdict = "off" | "hung" | "restarting";

/** What a drill has learned about a machine's boot signal. */
export type Calibration = {
  readonly signal: BootSignalKind;
  /** The time from the last sign of life until the signal changed. */
  readonly delayMs: number;
  /** The longest restart that did not change the signal. */
  readonly kexecMs: number;
  readonly firmware: string;
  readonly hardware: BootHardware;
};

/** What is stored about a machine's boot signal. */
export interface SignalRecord {
  readonly calibration?: Calibration;
  /** Why the last drill calibrated nothing. */
  readonly whyNot?: string;
  /** The machine kept running after its BMC had reported Off. Evidence does not shorten its grace period until its next drill. */
  readonly isDisproved?: true;
  /**
   * The signal's value while the machine was healthy in this boot. It is stored in advance, because a restart can change the signal before
   * the lease is late.
   */
  readonly baseline?: BootSignals & { readonly bootId: string };
}

/** How often a kubelet renews its lease: after a quarter of the lease's duration, by default every 10 s. */
export const renewalMs = (node: Pick<NodeView, "leaseSeconds"> | undefined): number => (node?.leaseSeconds || 40) * 250;
/** How long after its last renewal a lease is late. */
export const lateMs = (node: Pick<NodeView, "leaseSeconds"> | undefined): number => renewalMs(node) + Math.max(5000, renewalMs(node) / 2);
/** A longer pause between two readings could hide a restart. So a signal must stay changed for this long to be calibrated. */
export const maxGapMs = 20_000;

/** How long after its last lease a machine with an unchanged boot signal counts as hung. */
export const hungAfterMs = ({ delayMs, kexecMs }: Pick<Calibration, "delayMs" | "kexecMs">): number =>
  Math.ceil(Math.max(60_000, beforeBootMs + margin * delayMs, margin * kexecMs));

/** The calibration, unless firmware or memory has changed since. */
export function validCalibration({ baseline, calibration }: SignalRecord, now: BootHardware): Calibration | undefined {
  if (!calibration || !isSameHardware(calibration.hardware, now)) return undefined;
  return !baseline || baseline.firmware === calibration.firmware ? calibration : undefined;
}

/** Some BMCs compute their start time from their uptime, so that time varies a little. */
const startJitterMs = 30_000;

/** Whether a boot signal has changed; `undefined` if it is missing, the BMC has restarted, or firmware has changed. */
export function hasMoved(kind: BootSignalKind, before: BootSignals, now: BootSignals): boolean | undefined {
  const isSameBmc = before.firmware === now.firmware && Math.abs((before.bmcStartedAt ?? 0) - (now.bmcStartedAt ?? 0)) <= startJitterMs;
  if (!isSameBmc || before.values[kind] === undefined || now.values[kind] === undefined) return undefined;
  return before.values[kind] !== now.values[kind];
}

/** Whether a Node still shows what its kubelet reported before the machine was proven off. */
export const isStale = (node: NodeView | undefined, loss: { readonly lastLease?: string | undefined } | undefined): boolean =>
  loss?.lastLease !== undefined && loss.lastLease === node?.leaseRenewed;

/**
 * Returns a test for whether a boot that was proven off still runs. Give it each reading of a Node that shows the old boot id.
 */
export function createOldBootTest(): (node: NodeView) => boolean {
  const leases = new Set<string | undefined>();
  let hasBeenUnknown = false;
  return ({ leaseRenewed, ready }) => {
    hasBeenUnknown ||= ready === "unknown";
    if (ready === "unknown") return false;
    // A Ready that never became Unknown may be stale, and a new kubelet may renew the lease once before it reports its boot id.
    return hasBeenUnknown || leases.add(leaseRenewed).size > 2;
  };
}

/** The Nodes as Kubernetes will show them if the late leases are not renewed. */
export const withLateAsUnknown = (nodes: readonly NodeView[], late: ReadonlySet<string> | undefined): readonly NodeView[] =>
  late?.size ? nodes.map((node) => (late.has(node.machine ?? "") && node.ready !== "unknown" ? asUnknown(node) : node)) : nodes;

/** Drops `readySince`, because the time of the Node's current condition would date the failure too early. */
const asUnknown = ({ readySince: _, ...node }: NodeView): NodeView => ({ ...node, ready: "unknown" });

/** Whether a pod would start elsewhere once its machine is fenced. */
export const canMove = (pod: PodView, elsewhere: { readonly hasNodes: boolean; readonly hasGpus: boolean }): boolean =>
  !pod.irreplaceable &&
  !pod.toleratesOutOfService &&
  pod.risk !== "pinned" &&
  (pod.risk === "gpu" ? elsewhere.hasGpus : elsewhere.hasNodes);
