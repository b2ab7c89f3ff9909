/** The failures of the benchmark. `panic-cut-early` is a panic with a reboot, in a pool that has opted in to an early cut. */
export type Failure = "power-loss" | "hang" | "panic" | "panic-cut-early" | "hang-evict-early" | "panic-evict-early";

/** Whether the pod belongs to a Deployment, in a pool with `evictAfter`. */
export const evictsEarly = (failure: Failure): boolean => failure.endsWith("-evict-early");

/** What happens to the machine. */
export const causeOf = (failure: Failure): "power-loss" | "hang" | "panic" =>
  failure === "power-loss" ? failure : failure.startsWith("hang") ? "hang" : "panic";

export const postTimes = [60, 300] as const;

/** One failure. Times are in seconds. */
export interface Measurement {
  readonly side: "lightsout" | "kubernetes";
  readonly failure: Failure;
  /** Absent if the machine does not boot, so that its POST cannot matter. */
  readonly post?: number;
  /** Absent if the pod has restarted on the same machine, or was replaced while it still existed. */
  readonly podDeleted?: number;
  readonly podRuns: number;
}

/** A measurement with Lightsout, beside the same failure without. */
export interface Row extends Measurement {
  readonly kubernetesAlone: number;
  readonly ratio: number;
  readonly isGoalMet?: boolean;
}

const goalOf = (failure: Failure): number => (evictsEarly(failure) ? 0.15 : 0.3);

/** Pairs the measurements of both sides. */
export function rowsOf(measurements: readonly Measurement[]): Row[] {
  const { kubernetes = [], lightsout = [] } = Object.groupBy(measurements, ({ side }) => side);
  return lightsout.map((ours) => {
    const failure = causeOf(ours.failure);
    const alone = kubernetes.find((theirs) => theirs.failure === failure && (theirs.post ?? ours.post) === ours.post);
    if (!alone) throw new Error(`Kubernetes alone was not measured for ${failure} with ${ours.post} s of POST`);
    const ratio = ours.podRuns / alone.podRuns;
    const verdict = failure === "panic" && !evictsEarly(ours.failure) ? {} : { isGoalMet: ratio <= goalOf(ours.failure) };
    return { ...ours, kubernetesAlone: alone.podRuns, ratio: Math.round(100 * ratio) / 100, ...verdict };
  });
}

/** A line for each row, and the JSON line with which every benchmark ends. */
export function linesOf(rows: readonly Row[]): string[] {
  const lines = rows.map(({ failure, isGoalMet, kubernetesAlone, podDeleted, podRuns, post, ratio }) => {
    const fenced = podDeleted === undefined ? "restarts in place" : `is deleted after ${podDeleted} s and runs elsewhere`;
    const pod = evictsEarly(failure) ? "is evicted and runs elsewhere" : fenced;
    const verdict = isGoalMet === undefined ? "" : `, goal of ${goalOf(failure)} ${isGoalMet ? "met" : "missed"}`;
    return `${failure}, POST ${post} s: the pod ${pod} after ${podRuns} s; Kubernetes alone ${kubernetesAlone} s; ratio ${ratio}${verdict}`;
  });
  const ratios = Object.fromEntries(rows.map(({ failure, post, ratio }) => [`${failure}-post-${post}`, ratio]));
  return [...lines, JSON.stringify({ bench: "rack", rows, ratios })];
}
