import type { NodeView } from "#adapters/cluster/port.ts";
import type { Diagnosis } from "#adapters/operator/port.ts";

/** Explains why machines that should be serving are not. */
export interface Diagnoses {
  /**
   * The diagnosis of a machine, from the fleet picture; `undefined` if the machine is serving or is meant to be off. Queries no device.
   *
   * @param node the machine's Node, freshly read. The fleet picture may be many seconds behind, so pass this if you act on the diagnosis
   */
  of(machine: string, node?: NodeView): Promise<Diagnosis | undefined>;
  /** The diagnoses of all machines that have one, by machine name. */
  all(): Promise<ReadonlyMap<string, Diagnosis>>;
  /** Diagnoses a machine by reading its Node and querying its Talos now. Stores nothing. Throws if the cluster does not respond. */
  examine(machine: string, signal?: AbortSignal): Promise<Diagnosis | undefined>;
}
