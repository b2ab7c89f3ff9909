import type { NodeView } from "#adapters/cluster/port.ts";

/** When an early eviction may begin and end. Its runs claim no machine, so they ask here instead of asking the guards. */
export interface Evictions {
  /** Why no pod may be evicted from the machine now, whether or not it is silent; `undefined` if nothing forbids it. */
  obstacle(machine: string, node: NodeView | undefined): Promise<string | undefined>;
  /** Counts the eviction that follows this renewal of the machine's lease. Idempotent. */
  note(machine: string, lease: string): Promise<void>;
  /** Why the cordon of an early eviction cannot be removed now; `undefined` if it can. */
  whyCordonStays(machine: string, node: NodeView | undefined): Promise<string | undefined>;
  /** The permissions that Lightsout lacks for reading the owners of pods, as of a few minutes ago. */
  missingPermissions(): Promise<readonly string[]>;
}
