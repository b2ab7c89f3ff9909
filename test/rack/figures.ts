/** The failures of the benchmark. `panic-cut-early` is a panic with a reboot, in a pool that has opted in to an early cut. */
export type Failure =
  | "power-loss"
  | "hang"
  | "panic"
  | "panic-cut-early"
  | "hang-evict-early"
  | "panic-evict-early"
  | "power-loss-volume"
  | "hang-volume";

const hasVolume = (failure: Failure): boolean => failure.endsWith("-volume");

/** Whether the pod belongs to a Deployment, in a pool with `evictAfter`. */
export const evictsEarly = (failure: Failure): boolean => failure.endsWith("-evict-early");

/** What happens to the machine. */
export const causeOf = (failure: Failure): "power-loss" | "hang" | "panic" =>
  failure.startsWith("power-loss") ? "power-loss" : failure.startsWith("hang") ? "hang" : "panic";

export const postTimes = [60, 300] as const;

/** One failure. Times are in seconds. */
export interface Measurement {
  readonly side: "lightsout" | "kubernetes";
  readonly failure: Failure;
  /** Absent if the machine does not boot, so that its POST cannot matter. */
  readonly post?: number;
  /** Absent if the pod has restarted on the same machine, or was replaced while it still existed. */
  readonly podDeleted?: number;
  /** For a pod with a volume, the time of its first synced write. */
  readonly podRuns: number;
}

/** A measurement with Lightsout, beside the same failure without. */
export interface Row extends Measurement {
  readonly kubernetesAlone: number;
  readonly ratio: number;
  readonly isGoalMet?: boolean;
}

const goalOf = (failure: Failure): number => (evictsEarly(failure) || failure === "power-loss-volume" ? 0.15 : 0.3);

/** Pairs the measurements of both sides. */
export function rowsOf(measurements: readonly Measurement[]): Row[] {
  const { kubernetes = [], lightsout = [] } = Object.groupBy(measurements, ({ side }) => side);
  return lightsout.map((ours) => {
    // Kubernetes sees only that a lease has expired, so one baseline serves both cases with a volume.
    const failure = hasVolume(ours.failure) ? "hang" : causeOf(ours.failure);
    const alone = kubernetes.find((theirs) => theirs.failure === failure && (theirs.post ?? ours.post) === ours.post);
    if (!alone) throw new Error(`Kubernetes alone was not measured for ${failure} with ${ours.post} s of POST`);
    const ratio = ours.podRuns / alone.podRuns;
    const verdict = failure === "panic" && !evictsEarly(ours.failure) ? {} : { isGoalMet: ratio <= goalOf(ours.failure) };
    return { ...ours, kubernetesAlone: alone.podRuns, ratio: Math.round(100 * ratio) / 100, ...verdict };
  });
}

function outcomeOf({ failure, podDeleted }: Row): string {
  if (hasVolume(failure)) return "syncs a write elsewhere";
  if (evictsEarly(failure)) return "is evicted and runs elsewhere";
  return podDeleted === undefined ? "restarts in place" : `is deleted after ${podDeleted} s and runs elsewhere`;
}

/** A line for each row, and the JSON line with which every benchmark ends. */
export function linesOf(rows: readonly Row[]): string[] {
  const lines = rows.map((row) => {
    const { failure, isGoalMet, kubernetesAlone, podRuns, post, ratio } = row;
    const verdict = isGoalMet === undefined ? "" : `, goal of ${goalOf(failure)} ${isGoalMet ? "met" : "missed"}`;
    return `${failure}, POST ${post} s: the pod ${outcomeOf(row)} after ${podRuns} s; Kubernetes alone ${kubernetesAlone} s; ratio ${ratio}${verdict}`;
  });
  // A case with several rounds keeps its worst ratio.
  const worstLast = rows.toSorted((one, other) => one.ratio - other.ratio);
  const ratios = Object.fromEntries(worstLast.map(({ failure, post, ratio }) => [`${failure}-post-${post}`, ratio]));
  return [...lines, JSON.stringify({ bench: "rack", rows, ratios })];
}
