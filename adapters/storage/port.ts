import type { PodView } from "../cluster/port.ts";

/** The replicated storage that runs on the machines, and the storage servers that they use. */
export interface Storage {
  /**
   * Whether one more machine may be taken down now. Storage that is unhealthy, does not respond or gives an unknown response means no. A
   * cluster without replicated storage means yes, with `none`, and `why` names what was looked for. Storage that Lightsout cannot
   * check means yes, with `unchecked`.
   *
   * @param volumes with `isFresh: false`, the choice between `none` and `unchecked` may be an hour old, which saves listing all volumes
   */
  health(
    signal?: AbortSignal,
    volumes?: { readonly isFresh: boolean },
  ): Promise<{ readonly healthy: boolean; readonly why: string; readonly none?: true; readonly unchecked?: true }>;
  /**
   * The Nodes that hold replicated storage, by name, each with a reason such as `it runs Ceph OSD 3`. Throws if that is unknown. Without
   * `onlyKnown`, that includes the Nodes that may hold storage which Lightsout cannot check. Without `isFresh`, the first volume
   * of such storage may go unnoticed for an hour.
   */
  nodes(signal?: AbortSignal, filter?: { readonly onlyKnown: boolean; readonly isFresh?: boolean }): Promise<ReadonlyMap<string, string>>;
  /** What the storage would forget if this Node, which runs these pods, were deleted; `undefined` if nothing. */
  lostWithNode(node: string, pods: readonly PodView[], signal?: AbortSignal): Promise<string | undefined>;
  /** What the permanent loss of this Node does to the storage. Throws if that is unknown. */
  removalEffects(node: string, signal?: AbortSignal): Promise<readonly RemovalEffect[]>;
  /** A warning before any wipe, if the cluster has replicated storage that Lightsout cannot check. */
  wipeWarning(signal?: AbortSignal): Promise<string | undefined>;
  /** The disks or OSDs of one Node, or of all; `undefined` if the configuration excludes this kind. Throws if they are unknown. */
  devices(kind: StorageKind, node: string | undefined, signal?: AbortSignal): Promise<readonly StorageDevice[] | undefined>;
  /** Whether a storage server is configured as a gate: TrueNAS, or a URL. */
  readonly hasGates: boolean;
  /** What the machine holds on those servers now, such as iSCSI sessions. Throws if one cannot be read, or the machine has no address. */
  held(machine: string, signal?: AbortSignal): Promise<readonly string[]>;
}

/** One consequence of removing a storage Node. */
export type RemovalEffect = {
  readonly what: string;
  /** The volumes or daemons whose data may exist nowhere else. Empty if the storage can rebuild everything. */
  readonly atRisk: readonly string[];
  /** How to move that data while the machine runs. */
  readonly fix?: string;
  /** What to do once the Node is gone. */
  readonly cleanup?: string;
};

export type StorageKind = "ceph" | "longhorn";

/** A Longhorn disk or a Ceph OSD. */
export interface StorageDevice {
  readonly node: string;
  readonly id: string;
  readonly name: string;
  readonly isReady: boolean;
}

/**
 * Reads a collection from the Kubernetes API. Returns its items, or `undefined` when the cluster has no such resource. Throws when the API
 * does not respond.
 */
export type ReadObjects = (path: string, signal?: AbortSignal) => Promise<readonly unknown[] | undefined>;
