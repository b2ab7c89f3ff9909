/** The parts of a baseline. Each is read, and can be unknown, independently of the others. */
export const baselineKinds = ["gpus", "resources", "memory", "cores", "disks", "links", "rdma", "longhorn", "ceph"] as const;
export type BaselineKind = (typeof baselineKinds)[number];

export const baselineStates = ["ok", "missing", "unknown"] as const;

/** One item of a baseline, or a whole kind that has no items because it is unreadable. */
export interface BaselineRow {
  readonly kind: BaselineKind;
  readonly name: string;
  /** With its unit, such as `25 Gbit/s`. Empty if the item has no amount. */
  readonly expected: string;
  readonly state: (typeof baselineStates)[number];
  /** What is missing, or why the state is unknown. */
  readonly detail?: string;
}

/** A machine's baseline, compared with what the machine provides now. */
export interface BaselineView {
  readonly machine: string;
  readonly items: readonly BaselineRow[];
  /** The kinds and items that are not compared. */
  readonly ignored: readonly string[];
}
