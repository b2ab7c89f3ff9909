import type { NodeView, OwnedPod } from "#adapters/cluster/port.ts";

/** Decides when an eviction may begin and end. Eviction runs claim no machine, so they ask this port instead of the guards. */
export interface Evictions {
  /** Why no pod may be evicted from the machine now, whether or not it is silent; `undefined` if nothing forbids it. */
  obstacle(machine: string, node: NodeView | undefined): Promise<string | undefined>;
  /** Why the crashed pods of a machine with a faulty GPU may not be evicted now; `undefined` if nothing forbids it. */
  obstacleForCrashed(machine: string, node: NodeView): Promise<string | undefined>;
  /** Why each pod that must not be evicted early stays, by `namespace/name`. */
  whyPodsStay(machine: string, pods: readonly OwnedPod[]): Promise<ReadonlyMap<string, string>>;
  /** Records an eviction and its workloads. `lease` is the last renewal of the machine's lease before the eviction. Idempotent. */
  note(machine: string, lease: string, workloads?: readonly string[]): Promise<void>;
  /** Why the cordon of an early eviction cannot be removed now; `undefined` if it can. */
  whyCordonStays(machine: string, node: NodeView | undefined): Promise<string | undefined>;
  /** The permissions that Lightsout lacks for reading the owners of pods, as of a few minutes ago. */
  missingPermissions(): Promise<readonly string[]>;
}
