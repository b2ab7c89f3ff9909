// The workloads that were Ready on a machine when it was lost. Times are milliseconds since the epoch.
import { machineRecord } from "../store/typed-records.ts";
import { humanDuration } from "../util/duration.ts";
import { listed } from "../util/text/words.ts";

/** How long a workload was affected by the loss of a machine. */
export interface Downtime {
  /** `namespace/Kind/name`. */
  readonly workload: string;
  readonly since: number;
  /** When it was Ready again, or was found to be scaled down. */
  readonly endedAt?: number | undefined;
  /** The Nodes on which its pods became Ready. Empty if it was scaled down. */
  readonly nodes?: readonly string[] | undefined;
  /** Other replicas were Ready meanwhile. */
  readonly isPartial?: boolean | undefined;
  /** What it waits for. */
  readonly why?: string | undefined;
}

export interface DisplacedWorkload extends Downtime {
  /** Its pods on the lost machine. */
  readonly pods: readonly { readonly uid: string; readonly name: string }[];
  /** Their direct owner, if that is not `workload`: a ReplicaSet, as `namespace/Kind/name`. */
  readonly owner?: string | undefined;
  /** Their PersistentVolumeClaims, as `namespace/name`. */
  readonly claims: readonly string[];
  /** It is from an earlier loss that has ended safely, so the machine no longer holds its volumes. */
  readonly hasLeftSafely?: true;
  /** Since when it no longer waits for the fence or the return of the machine. */
  readonly releasedAt?: number | undefined;
  /** Since when it has had no pod to wait for. */
  readonly emptySince?: number | undefined;
  /** Its pods may finish, or its controller has already created a replacement. So the absence of a pod is probably intended. */
  readonly mayHaveNoPod?: true | undefined;
  /** No replacement exists. `unconfirmed`: its controller cannot be read, so it may have been scaled down. */
  readonly missing?: "confirmed" | "unconfirmed" | undefined;
  /** For some minutes after its end, it is still checked. `uids` are the pods that became Ready. */
  readonly probation?: { readonly since: number; readonly uids: readonly string[] } | undefined;
  /** A replacement has crashed, so it has to stay Ready for a while. */
  readonly hasCrashed?: true | undefined;
  readonly readySince?: number | undefined;
  /** The pod that `why` is about. */
  readonly waitingPod?: string | undefined;
  readonly problem?: "stuck" | "second-writer" | undefined;
}

export interface Displaced {
  readonly machine: string;
  readonly node: string;
  /** The Node's last lease renewal. It identifies the loss, and the Node's Ready is stale as long as the lease has this value. */
  readonly lease?: string | undefined;
  readonly notedAt: number;
  /** The machine was fenced or has returned, so it runs no container that Kubernetes does not know of. */
  readonly isSafe: boolean;
  readonly workloads: readonly DisplacedWorkload[];
}

export const displacedRecord = machineRecord<Displaced>("seen", "displaced.");

/** A downtime as the API shows it. */
export interface DowntimeRow {
  readonly workload: string;
  readonly ready: boolean;
  readonly downMs: number;
  readonly nodes: string[];
  readonly text: string;
}

/** Workloads that are still down come first, then the longest downtimes. Those that were scaled down are left out. */
export function downtimeRows(downtimes: readonly Downtime[], now: number): DowntimeRow[] {
  const rows = downtimes.flatMap(({ endedAt, isPartial, nodes = [], since, why, workload }): DowntimeRow[] => {
    const ready = nodes.length > 0;
    if (!ready && why === undefined) return [];
    const downMs = Math.max(0, (endedAt ?? now) - since);
    const state = `${isPartial ? "degraded" : "down"} for ${humanDuration(downMs)}`;
    const text = ready ? `${workload} was ${state}, and became Ready on ${listed(nodes)}` : `${workload} has been ${state}: ${why}`;
    return [{ workload, ready, downMs, nodes: [...nodes], text }];
  });
  return rows.sort((a, b) => Number(a.ready) - Number(b.ready) || b.downMs - a.downMs);
}
