// Decides whether the workloads of a lost machine run again.
import type { ClaimedVolume, Replica } from "#adapters/cluster/port.ts";
import { cut, type Displaced, type DisplacedWorkload, hourMs, minuteMs } from "#events";

export const stuckAfterMs = 10 * minuteMs;
/** A running pod may be loading a model or replaying a log. */
const runningStuckAfterMs = hourMs;
/** A controller needs a moment to create the next pod. */
const recreateMs = minuteMs;
/** Creation times come from the API server's clock. */
const clockSkewMs = minuteMs;

/** What the cluster says now about one workload. */
export interface Sighting extends Pick<Displaced, "node" | "isSafe"> {
  readonly isMachineBack: boolean;
  readonly replicas: readonly Replica[];
  /** How many of its pods all lost machines together are waiting for. */
  readonly lostCount: number;
  /** By claim. */
  readonly volumes: ReadonlyMap<string, ClaimedVolume>;
  readonly now: number;
}

export const isFollowed = ({ endedAt }: DisplacedWorkload): boolean => endedAt === undefined;

/** A pod that runs elsewhere with a ReadWriteOnce volume to which the unfenced machine may still be writing. */
export function findSecondWriter(
  { claims, hasLeftSafely }: DisplacedWorkload,
  { isSafe, node, replicas, volumes }: Pick<Sighting, "isSafe" | "node" | "replicas" | "volumes">,
): Replica | undefined {
  const exclusive = isSafe || hasLeftSafely ? [] : claims.filter((claim) => volumes.get(claim)?.isExclusive);
  return replicas.find((pod) => pod.node !== node && (pod.isReady || pod.isRunning) && pod.claims.some((one) => exclusive.includes(one)));
}

/** Sorts a workload's pods by their part in the loss. A sibling is older than the loss, so it replaces no pod. */
function groupPods({ pods, since }: DisplacedWorkload, { isMachineBack, node, replicas }: Sighting) {
  const uids = new Set(pods.map(({ uid }) => uid));
  const names = new Set(pods.map(({ name }) => name));
  return Object.groupBy(replicas, (pod) => {
    const isOld = uids.has(pod.uid);
    if (isOld && !isMachineBack) return "stranded";
    if (pod.isDeleting) return isOld ? "terminating" : "others";
    const isReady = pod.isReady && (isMachineBack || pod.node !== node);
    if (names.has(pod.name) || (pod.createdAt ?? since) >= since - clockSkewMs) return isReady ? "ready" : "unready";
    return isReady ? "readySiblings" : "others";
  });
}

/** A workload is back when its lost pods are Ready again or replaced. With no pod and no volume to wait for, it was scaled down. */
export function nextDisplaced(known: DisplacedWorkload, seen: Sighting): DisplacedWorkload {
  const { claims, hasLeftSafely, pods, since, workload } = known;
  const { lostCount, node, now } = seen;
  const { ready = [], readySiblings = [], stranded = [], terminating = [], unready = [] } = groupPods(known, seen);
  const base = { workload, since, pods, claims, isPartial: readySiblings.length > 0, ...(hasLeftSafely && { hasLeftSafely }) };

  const writer = findSecondWriter(known, seen);
  if (writer) {
    const why = `pod ${writer.name} uses its volume on ${writer.node}, but ${node} is not fenced and may still write to that volume`;
    return { ...base, why, waitingPod: writer.name, problem: "second-writer" };
  }
  const ended = (): DisplacedWorkload => {
    const readyAt = Math.max(...ready.map((pod) => pod.readyAt ?? now));
    const nodes = [...new Set(ready.flatMap((pod) => pod.node ?? []))].toSorted();
    return { ...base, endedAt: readyAt > since ? Math.min(readyAt, now) : now, nodes };
  };
  const isReplaced = ready.length >= (unready.length > 0 ? lostCount : pods.length);
  if (isReplaced && stranded.every(({ isDeleting }) => isDeleting)) return ended();
  // The machine's own problem already tells operators about this.
  if (stranded[0]) return { ...base, why: `pod ${stranded[0].name} is still on ${node}` };

  const pod = unready.find((one) => !isStarting(one)) ?? unready[0] ?? terminating[0];
  const why = [pod && podText(pod), volumeText(pod, claims, seen)].filter(Boolean).join("; ");
  const { emptySince = now, releasedAt = now } = known;
  // Until the fence, a pod that is created later could still become a second writer.
  if (why === "" && !seen.isSafe && claims.length > 0) return base;
  if (why === "") return now - emptySince >= recreateMs ? ended() : { ...base, releasedAt, emptySince };
  // A crash-looping container runs for a moment now and then, which must not end the problem.
  const isStuck = known.problem === "stuck" || now - releasedAt >= (pod && isStarting(pod) ? runningStuckAfterMs : stuckAfterMs);
  const isPartial = base.isPartial || ready.length > 0;
  return { ...base, isPartial, releasedAt, why, ...(pod && { waitingPod: pod.name }), ...(isStuck && { problem: "stuck" }) };
}

const isStarting = ({ error, isDeleting, isRunning }: Replica): boolean => isRunning && !isDeleting && error === undefined;

function podText({ error, isDeleting, isRunning, name, node }: Replica): string {
  const detail = error === undefined ? "" : ` (${cut(error, 300)})`;
  if (node === undefined) return `pod ${name} is not scheduled${detail}`;
  if (isDeleting) return `pod ${name} is still terminating on ${node}`;
  return `pod ${name} is not ${isRunning ? "Ready" : "running"} on ${node}${detail}`;
}

/** Describes a volume that fails to attach for the pod, or that the lost Node still holds. */
function volumeText(pod: Replica | undefined, claims: readonly string[], { node: lost, volumes }: Sighting): string | undefined {
  for (const { attachments, isExclusive, name } of (pod?.claims ?? claims).flatMap((claim) => volumes.get(claim) ?? [])) {
    const failed = attachments.find(({ error, node }) => error !== undefined && (node === lost || node === pod?.node));
    if (failed?.error) return `volume ${name} on ${failed.node}: ${cut(failed.error, 300)}`;
    // Without a pod, only an unfinished detach counts, because another workload may be using the volume.
    const isHeld = attachments.some(({ isDetaching, node }) => node === lost && (pod ? pod.node !== lost : isDetaching));
    if (isExclusive && isHeld) return `volume ${name} is still attached to ${lost}`;
  }
  return undefined;
}
