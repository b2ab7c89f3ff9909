// The Nodes' leases, as this instance has seen them.
import type { NodeView } from "#adapters/cluster/port.ts";
import { defineTimers, minuteMs, type RuntimeContext } from "#events";
import type { Renewal } from "../rules/storms.ts";

/** A machine's lease. */
export interface Lease {
  readonly machine: string;
  /** The machine's Node as the kubelet last reported it. */
  node: NodeView;
  /** When the lease was last renewed, on the monotonic clock. */
  readonly renewedAt: number;
  /** False if the lease was already in this state when the watch began, so it may be older. */
  readonly wasSeenRenewed: boolean;
  /** Set once the lease is late while others are renewed. */
  isLate?: true;
}

type Instance = Pick<RuntimeContext, "clock" | "picture">;

/** The leases by machine, and when any of them was last renewed. `lateLeasesController` keeps them up to date. */
export const leaseTimers = defineTimers(() => ({ leases: new Map<string, Lease>(), newestAt: 0 }));

/** When the machine last renewed its lease; `undefined` if this instance has neither seen that nor found the lease late. */
export function lastRenewal(runtime: Instance, machine: string): Renewal | undefined {
  const lease = leaseTimers(runtime).leases.get(machine);
  if (!lease?.wasSeenRenewed && !lease?.isLate) return undefined;
  const { clock } = runtime;
  return { at: clock.now() - (clock.mono() - lease.renewedAt), wasSeen: lease.wasSeenRenewed };
}

/** By default, Kubernetes marks a Node Unknown 50 seconds after the last renewal of its 40-second lease. */
const overdueMs = ({ leaseSeconds = 40 }: NodeView): number => Math.max(3 * minuteMs, 3000 * leaseSeconds);

/** Whether a Node is Ready although its lease is so late that Kubernetes should have marked it Unknown. */
export function isSilentUnnoticed(runtime: Instance, node: NodeView): boolean {
  if (node.ready !== "true" || node.machine === undefined) return false;
  const { leases, newestAt } = leaseTimers(runtime);
  const lease = leases.get(node.machine);
  // The silence is measured up to the newest renewal of another lease, so a watch that stalls adds nothing.
  return lease?.isLate === true && newestAt - lease.renewedAt >= overdueMs(node);
}
