/**
 * `planned`: nobody has approved it yet. `waiting`: its run is held back. `asking`: its run needs a person. `soaking`: a canary that must
 * stay healthy. `not-started`: the rollout ended before its turn. `up-to-date`: it ran the target before.
 */
export const rolloutStates = [
  "planned",
  "queued",
  "under-way",
  "waiting",
  "asking",
  "soaking",
  "done",
  "failed",
  "cancelled",
  "not-started",
  "left-alone",
  "up-to-date",
] as const;

/** The plan and the progress of a rollout. Every interface shows this table. */
export interface RolloutTable {
  readonly of: "upgrade" | "configuration" | "firmware";
  /** The machines to change in their order, then those that are left alone, then those that are up to date. */
  readonly rows: readonly RolloutRow[];
  /** How many machines are done, of those that it changes. */
  readonly done: number;
  readonly total: number;
  /** An estimate from the machines that are done, or else from boot times. Absent once it has ended or a machine has failed. */
  readonly leftMs?: number;
  /** `done`, `total` and `leftMs` in words. A plan also says how many workers go at a time. */
  readonly says: string;
  /** What changes beyond `from` and `to`, in words, without secrets. Machines with the same lines are named together. */
  readonly changes: readonly { readonly machines: readonly string[]; readonly lines: readonly string[] }[];
}

export interface RolloutRow {
  readonly machine: string;
  /** Versions of Talos, or the fingerprints of configurations. */
  readonly from?: string;
  readonly to?: string;
  readonly state: (typeof rolloutStates)[number];
  /** What is special about it, what its run does or waits for, or why it failed or is left alone. */
  readonly note?: string;
  /** Its own run, once that has begun. */
  readonly run?: string;
}

/** The rollout in which a machine waits for its turn. */
export interface Queued {
  readonly run: string;
  readonly of: RolloutTable["of"];
  readonly to: string;
}
