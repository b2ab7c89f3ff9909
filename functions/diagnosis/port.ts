import type { NodeView } from "#adapters/cluster/port.ts";
import type { Diagnosis } from "#adapters/operator/port.ts";

/** Why machines that should serve do not. */
export interface Diagnoses {
  /**
   * The diagnosis of a machine, from the fleet picture; `undefined` if it serves, or is meant to be off. Asks no device.
   *
   * @param node its Node as it was just read. The picture may be many seconds behind, so whoever acts on the diagnosis passes it
   */
  of(machine: string, node?: NodeView): Promise<Diagnosis | undefined>;
  /** The same for all machines that have one, by name. */
  all(): Promise<ReadonlyMap<string, Diagnosis>>;
  /** Reads its Node and asks its Talos now, and stores nothing. Throws if the cluster does not answer. */
  examine(machine: string, signal?: AbortSignal): Promise<Diagnosis | undefined>;
}
