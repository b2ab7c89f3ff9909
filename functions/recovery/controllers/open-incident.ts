import { type Cluster, type NodeView, newcomersOn, workloadsOn } from "#adapters/cluster/port.ts";
import { humanDuration, type Incident, type RuntimeContext } from "#events";
import { noteDisplaced, readLostPods } from "../../shared/fleet/displaced.ts";
import { isDownInBlackout } from "../../shared/records/blackout.ts";

/** What this process has last seen of a machine. */
export interface LastSeen {
  readonly machine: string;
  node: NodeView;
  /** When its lease or its report was last seen to change, on the monotonic clock. */
  renewedAt: number;
  /** The machine was expected to be down for some time after `renewedAt`, so its silence counts only from when the incident opens. */
  wasExcused?: boolean;
  /** Its last report has announced a shutdown. */
  isAnnounced?: boolean;
  /**
   * When the Node was last seen to become Ready, or Ready with a renewed lease. Wall clock milliseconds; 0 if this process has not seen
   * that.
   */
  healthyAt: number;
}

/**
 * Opens the incident of a lost machine, with what ran on it and since when it is silent. If an incident is already open, returns that
 * incident.
 *
 * @param known.switchedAt when a run last powered the machine on or off, after which it may still be booting; ISO 8601
 */
export async function openIncident(
  { healthyAt, isAnnounced, machine, node, renewedAt, wasExcused }: LastSeen,
  known: { readonly doubt: string | undefined; readonly switchedAt: string | undefined },
  { cluster, runtime: { clock, incidents, store } }: { readonly cluster: Cluster; readonly runtime: RuntimeContext },
): Promise<Incident> {
  const { doubt, switchedAt = "" } = known;
  const { pods, replicas } = await readLostPods(machine, cluster);
  const now = clock.now();
  const silentMs = Math.round(clock.mono() - renewedAt);
  const lastLease = node.ready === "unknown" ? undefined : node.leaseRenewed;
  const state = lastLease === undefined ? "Unknown" : "powered off";
  const reason = `Node ${node.name} is ${state} and has not renewed its lease for ${humanDuration(silentMs)}`;
  // A failure here must not keep the incident from opening. The fence notes the workloads again.
  await noteDisplaced(store, { machine, node, replicas, since: now - silentMs }, now).catch(() => undefined);
  return incidents.open(machine, reason, now, {
    bootID: node.bootID,
    healthyAt,
    silentSince: wasExcused ? now : Math.min(now, Math.max(now - silentMs, Date.parse(switchedAt) || 0)),
    ...workloadsOn(pods),
    ...(replicas.some(({ claims }) => claims.length > 0) && { hasClaims: true }),
    ...newcomersOn(pods, Date.parse(node.readySince ?? "") || now),
    // No workload has caused a blackout.
    ...((await isDownInBlackout(store, machine, now)) && { suspects: [], newcomers: [] }),
    ...(lastLease !== undefined && { lastLease }),
    ...(isAnnounced && { announced: true }),
    ...(doubt !== undefined && { doubt }),
  });
}
