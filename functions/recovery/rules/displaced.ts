// Decides whether the workloads of a lost machine run again.
import type { ClaimedVolume, Replica } from "#adapters/cluster/port.ts";
import { type Displaced, type DisplacedWorkload, dayMs, excerpt, hourMs, minuteMs, present } from "#events";

export const stuckAfterMs = 10 * minuteMs;
/** A running pod may be loading a model or replaying a log. */
const runningStuckAfterMs = hourMs;
/** A controller needs a moment to create the next pod. */
const recreateMs = minuteMs;
/** How long a workload is still checked after it is back. Without a readiness probe, a pod is Ready until its first crash. */
const probationMs = 10 * minuteMs;
/** How long a pod that has crashed must stay Ready. */
const steadyMs = 5 * minuteMs;
/** Creation times come from the API server's clock. */
const clockSkewMs = minuteMs;

/** What the cluster says now about one workload. */
export interface Sighting extends Pick<Displaced, "node" | "isSafe"> {
  readonly isMachineBack: boolean;
  readonly replicas: readonly Replica[];
  /** How many of its pods all lost machines together are waiting for. */
  readonly lostCount: number;
  /** How many pods its controller wants, if `lacksPods` and the controller can be read. */
  readonly desired?: number | undefined;
  /** By claim. */
  readonly volumes: ReadonlyMap<string, ClaimedVolume>;
  readonly now: number;
}

export const isFollowed = ({ endedAt }: DisplacedWorkload): boolean => endedAt === undefined;

export const isChecked = (workload: DisplacedWorkload): boolean => isFollowed(workload) || workload.probation !== undefined;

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

/** Whether fewer replacements exist than pods were lost. Only the workload's controller shows whether that is intended. */
export function lacksPods(known: DisplacedWorkload, seen: Sighting): boolean {
  const { ready = [], stranded = [], unready = [] } = groupPods(known, seen);
  return unready.length === 0 && ready.length < seen.lostCount && (stranded.length === 0 || ready.length > 0 || known.hasCrashed === true);
}

const countActive = ({ replicas }: Sighting): number => replicas.filter(({ isDeleting }) => !isDeleting).length;
const isBelowDesired = (seen: Sighting): boolean => countActive(seen) < (seen.desired ?? 0);

/** A workload is down again if its replacement fails. A rollout, a drain or the loss of another machine is not part of this failure. */
export function checkProbation(known: DisplacedWorkload, seen: Sighting): DisplacedWorkload {
  const { probation, ...final } = known;
  if (!probation) return known;
  const uids = new Set(probation.uids);
  const hasCrashed = seen.replicas.some(({ isDeleting, uid, wasReady }) => uids.has(uid) && !isDeleting && !wasReady);
  const isScaledUp = uids.size === 0 && groupPods(known, seen).unready !== undefined;
  // Other new pods, such as the replacements for another machine, must not hide the crash.
  const next = hasCrashed || isScaledUp ? nextDisplaced(known, { ...seen, lostCount: Math.max(uids.size, known.pods.length) }) : known;
  if (isFollowed(next)) return { ...next, ...(hasCrashed && { hasCrashed }) };
  return Math.abs(seen.now - probation.since) < probationMs ? known : final;
}

/** A workload is back when its lost pods are Ready again or replaced, or when it was scaled down. */
export function nextDisplaced(known: DisplacedWorkload, seen: Sighting): DisplacedWorkload {
  const { claims, hasCrashed, pods } = known;
  const { lostCount, node, now } = seen;
  const { ready = [], readySiblings = [], stranded = [], terminating = [], unready = [] } = groupPods(known, seen);
  const base = { ...lastingFacts(known), isPartial: readySiblings.length > 0 };

  const writer = findSecondWriter(known, seen);
  if (writer) {
    const why = `pod ${writer.name} uses its volume on ${writer.node}, but ${node} is not fenced and may still write to that volume`;
    return { ...base, why, waitingPod: writer.name, problem: "second-writer" };
  }
  const isStillCrashed = hasCrashed && unready.some(({ name }) => name === known.waitingPod);
  const isReplaced = !isStillCrashed && ready.length >= (unready.length > 0 || isBelowDesired(seen) ? lostCount : pods.length);
  if (isReplaced && stranded.every(({ isDeleting }) => isDeleting)) {
    const readySince = Math.max(known.readySince ?? now, lastReadyAt(ready, known.waitingPod, now));
    if (!hasCrashed || now - readySince >= steadyMs) return ended(base, ready, now);
    return { ...known, readySince, why: `its pod has failed, and must now stay Ready for ${steadyMs / minuteMs} minutes` };
  }
  // The machine's own problem already tells operators about this.
  if (stranded[0] && !hasCrashed) return { ...base, why: `pod ${stranded[0].name} is still on ${node}` };

  const pod = unready.find((one) => !isStarting(one)) ?? unready[0] ?? terminating[0];
  const why = [pod && podText(pod), volumeText(pod, claims, seen)].filter(Boolean).join("; ");
  const { emptySince = now, releasedAt = now } = known;
  // A crash-looping container runs for a moment now and then, which must not end the problem.
  const isStuck = known.problem === "stuck" || now - releasedAt >= (pod && isStarting(pod) ? runningStuckAfterMs : stuckAfterMs);
  const waiting = { ...base, releasedAt, isPartial: base.isPartial || ready.length > 0, ...(isStuck && { problem: "stuck" as const }) };
  if (why !== "") return { ...waiting, why, ...(pod && factsOfWaiting(pod, isStuck)) };
  // Until the fence, a pod that is created later could still become a second writer.
  if (!seen.isSafe && claims.length > 0) return base;
  const missing = findMissing(known, seen);
  if (missing) return { ...waiting, ...missing };
  return now - emptySince >= recreateMs ? ended(base, ready, now) : { ...base, releasedAt, emptySince };
}

function lastingFacts(known: DisplacedWorkload): DisplacedWorkload {
  const { claims, hasCrashed, hasLeftSafely, mayHaveNoPod, owner, pods, since, workload } = known;
  return { workload, since, pods, claims, ...present({ hasCrashed, hasLeftSafely, mayHaveNoPod, owner }) };
}

/** A crash between two readings shows only in the time at which the pod became Ready. */
function lastReadyAt(ready: readonly Replica[], name: string | undefined, now: number): number {
  const { readyAt = 0 } = ready.find((pod) => pod.name === name) ?? {};
  return readyAt > now ? 0 : readyAt;
}

function ended({ hasCrashed: _, ...base }: DisplacedWorkload, ready: readonly Replica[], now: number): DisplacedWorkload {
  const readyAt = Math.max(...ready.map((pod) => pod.readyAt ?? now));
  const nodes = [...new Set(ready.flatMap((pod) => pod.node ?? []))].toSorted();
  const probation = { since: now, uids: ready.map(({ uid }) => uid) };
  return { ...base, endedAt: readyAt > base.since ? Math.min(readyAt, now) : now, nodes, probation };
}

function factsOfWaiting({ error, isDeleting, name, node }: Replica, isStuck: boolean): Partial<DisplacedWorkload> {
  if (isDeleting) return { waitingPod: name };
  return { waitingPod: name, mayHaveNoPod: true, ...(isStuck && node !== undefined && error !== undefined && { hasCrashed: true }) };
}

/** Describes a workload that has no pod to wait for, unless it was scaled down. */
function findMissing(known: DisplacedWorkload, seen: Sighting): Pick<DisplacedWorkload, "missing" | "why"> | undefined {
  const { desired, now } = seen;
  if (isBelowDesired(seen)) return { missing: "confirmed", why: `no replacement was created (pods: ${countActive(seen)} of ${desired})` };
  // Without a time limit, a deleted custom resource would be followed forever.
  if (desired !== undefined || known.mayHaveNoPod || now - (known.releasedAt ?? now) >= dayMs) return undefined;
  return { missing: "unconfirmed", why: "no replacement was created, and Lightsout cannot read whether the workload was scaled down" };
}

const isStarting = ({ error, isDeleting, isRunning }: Replica): boolean => isRunning && !isDeleting && error === undefined;

function podText({ error, isDeleting, isRunning, name, node }: Replica): string {
  const detail = error === undefined ? "" : ` (${excerpt(error, 300)})`;
  if (node === undefined) return `pod ${name} is not scheduled${detail}`;
  if (isDeleting) return `pod ${name} is still terminating on ${node}`;
  return `pod ${name} is not ${isRunning ? "Ready" : "running"} on ${node}${detail}`;
}

/** Describes a volume that fails to attach for the pod, or that the lost Node still holds. */
function volumeText(pod: Replica | undefined, claims: readonly string[], { node: lost, volumes }: Sighting): string | undefined {
  for (const { attachments, isExclusive, name } of (pod?.claims ?? claims).flatMap((claim) => volumes.get(claim) ?? [])) {
    const failed = attachments.find(({ error, node }) => error !== undefined && (node === lost || node === pod?.node));
    if (failed?.error) return `volume ${name} on ${failed.node}: ${excerpt(failed.error, 300)}`;
    // Without a pod, only an unfinished detach counts, because another workload may be using the volume.
    const isHeld = attachments.some(({ isDetaching, node }) => node === lost && (pod ? pod.node !== lost : isDetaching));
    if (isExclusive && isHeld) return `volume ${name} is still attached to ${lost}`;
  }
  return undefined;
}
