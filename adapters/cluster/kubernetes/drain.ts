import { type Clock, DeviceError, listed } from "#events";
import {
  awaitsLastPods,
  type DrainApprovals,
  type DrainPod,
  type DrainReport,
  type DrainRequest,
  goesLast,
  holdsDrain,
  isKept,
  lastPodsMs,
  mayStay,
  type PodPreview,
  podName,
  reportLastPods,
  switchoverMs,
  whyKept,
  workloadOf,
} from "../port.ts";
import { describeBudget, readLastReplicas } from "./budgets.ts";
import { type Blocked, evict } from "./evict.ts";
import type { NodeAccess } from "./nodes.ts";
import { createFitsElsewhere, podTerms } from "./placement.ts";
import { fullClaims, listPods, type PodRead, podRead, readLocalClaims } from "./pods.ts";

interface DrainOptions extends DrainRequest {
  readonly clock: Clock;
  /** The longest time between two checks of the Node. */
  readonly everyMs: number;
  readonly signal?: AbortSignal | undefined;
}

/** A pod is reported only after the default termination grace period, because short refusals are part of a healthy drain. */
const usualMs = 30_000;
/** Most pods end at once, so the first checks come soon. */
const firstPauseMs = 250;
/** The last check is at the deadline, and a pod that has just arrived is still evicted then. */
const lastRoundMs = 15_000;
const notAsked: Blocked = { why: "the drain timed out before evicting it", isUndecided: true };

type Pod = PodRead & DrainPod;
/** A drain evicts the pods in `going` now, those in `last` afterwards, and those in `kept` never. */
type Groups = Readonly<Record<"going" | "last" | "kept", readonly Pod[]>>;
type PreviewOptions = Pick<DrainOptions, "approved" | "onlyOfMachine" | "signal">;

/** The requests of one drain, or of its preview. */
function createRequests(access: NodeAccess, machine: string, { approved, onlyOfMachine, signal }: PreviewOptions) {
  const fitsElsewhere = createFitsElsewhere(access, machine, signal);
  return {
    /** The pods that hold the drain up. Only a drain that evicts pinned pods last compares them with the other Nodes. */
    async read(): Promise<Pod[]> {
      const objects = await listPods(access, machine, signal);
      const local = await readLocalClaims(access, machine, objects, signal);
      const pods: Pod[] = [];
      for (const object of objects) {
        const pod = podRead(object, local);
        if (!pod || !holdsDrain(pod) || (onlyOfMachine && !pod.ofMachine)) continue;
        const areLocal = fullClaims(object).map((claim) => local.has(claim));
        const isPinned = pod.ofMachine || areLocal.includes(true) || (approved !== undefined && !(await fitsElsewhere(podTerms(object))));
        pods.push({ ...pod, isPinned, hasAttachment: areLocal.includes(false) });
      }
      return pods;
    },
    /** Why the pod could not be evicted. A refusal that the drain itself will end does not count. */
    async dryRun(pod: Pod, pods: readonly Pod[]): Promise<Blocked | undefined> {
      const blocked = await evict(access, machine, pod, signal, { dryRun: true });
      if (!blocked?.budget || !awaitsLastPods(pod, pods, approved)) return blocked;
      return (await readLastReplicas(access, machine, signal)).length > 0 ? blocked : undefined;
    },
  };
}

/** A pod with a local volume may be kept, but its budget may protect more than that volume, as that of a Ceph OSD does. */
const hasLocalVolume = (pod: Pod): boolean => pod.irreplaceable === "local-volume" && !pod.deleting;

/** Remembers the API's latest answer for each pod, and asks again only after its `Retry-After`. */
function createAnswers(clock: Clock) {
  const blocks = new Map<string, Blocked | undefined>();
  const notBefore = new Map<string, number>();
  const blockOf = ({ uid }: Pod): Blocked | undefined => (blocks.has(uid) ? blocks.get(uid) : notAsked);
  const set = ({ uid }: Pod, blocked: Blocked | undefined): void => void blocks.set(uid, blocked);
  const note = (pod: Pod, blocked: Blocked | undefined): void => {
    // A budget's refusal stands until the API decides otherwise.
    if (!blocked || blocked.budget || !blockOf(pod)?.budget) set(pod, blocked);
    if (blocked?.retryAfterMs) notBefore.set(pod.uid, clock.mono() + blocked.retryAfterMs);
  };
  return { blockOf, set, note, isDue: ({ uid }: Pod): boolean => clock.mono() >= (notBefore.get(uid) ?? 0) };
}

/**
 * Evicts pods through the eviction API (policy/v1) until no evictable pod is left or the deadline has passed. Skips DaemonSet and mirror
 * pods, and finished pods that nobody deletes. Lists the pods that it keeps in `irreplaceable` and, with the reason, in `left`. A pod counts
 * as evicted only when its object is gone: a kubelet reports the end first, and deletes the object after unmounting.
 * Refused evictions are retried until the deadline. So is every request while the API does not answer, except for the very first read.
 */
export async function drain(access: NodeAccess, machine: string, options: DrainOptions): Promise<DrainReport> {
  const { approved, clock, deadlineMs, everyMs, onBlocked, signal } = options;
  const { dryRun, read } = createRequests(access, machine, options);
  const { blockOf, isDue, note, set } = createAnswers(clock);
  const began = clock.mono();
  let end = began + deadlineMs;
  let isLastPhase = false;
  let pods = await read();
  const first = new Set(pods.map(({ uid }) => uid));
  const evicted = new Map<string, Pod>();

  // A controller may create a pinned pod again in spite of the cordon. Its budget has been asked, and evicting it again would never end.
  const hasReturned = (pod: Pod): boolean =>
    !first.has(pod.uid) && !evicted.has(pod.uid) && evicted.values().some((one) => workloadOf(one) === workloadOf(pod) && !one.deleting);
  const groupOf = (pod: Pod): "kept" | "returned" | "last" | "going" => {
    if (isKept(pod, approved) || (hasLocalVolume(pod) && hasReturned(pod))) return "kept";
    if (pod.ofMachine && hasReturned(pod)) return "returned";
    return !isLastPhase && goesLast(pod, approved) ? "last" : "going";
  };
  const isObstacle = (pod: Pod): boolean => !mayStay(pod, blockOf(pod)?.budget !== undefined, approved);
  const whyHere = (pod: Pod): string => blockOf(pod)?.why ?? "evicted, not gone yet";

  const evictEach = async (going: readonly Pod[]): Promise<void> => {
    for (const pod of overriddenLast(going, approved)) {
      if (pod.deleting) {
        if (!evicted.has(pod.uid)) evicted.set(pod.uid, pod);
        set(pod, { why: whyNotGone(pod) });
      } else if (isDue(pod) && clock.mono() < end + lastRoundMs) {
        note(pod, await evict(access, machine, pod, signal));
        if (!blockOf(pod)) evicted.set(pod.uid, pod);
      }
    }
  };

  /** The pods for which the drain waits, after dry runs for those that it does not evict now. */
  const findAwaited = async ({ going, kept, last }: Groups): Promise<Pod[]> => {
    const leaving = going.filter(isObstacle);
    if (leaving.length > 0 && clock.mono() < end) return leaving;
    const tried = kept.filter(hasLocalVolume);
    for (const pod of [...tried, ...last].filter(isDue)) note(pod, await dryRun(pod, pods));
    const maySwitchOver = approved !== undefined && clock.mono() < began + switchoverMs;
    return [...leaving, ...[...last, ...(maySwitchOver ? tried : [])].filter((pod) => blockOf(pod) && isObstacle(pod))];
  };

  const report = async ({ going, kept, last }: Groups): Promise<DrainReport> => {
    const stuck = [...going, ...last.filter(blockOf)];
    const asked = [...kept.filter(hasLocalVolume), ...stuck];
    const refused = asked.flatMap((pod) => (blockOf(pod)?.budget ? { pod, name: blockOf(pod)?.budget?.name } : []));
    const budgets = await Promise.all(refused.map((one) => describeBudget(access, machine, one, signal)));
    const undecided = asked.filter((pod) => blockOf(pod)?.isUndecided).map(podName);
    const gone = [...evicted.values()].filter(({ uid }) => !going.some((pod) => pod.uid === uid));
    return {
      evicted: gone.map(podName),
      left: [...kept, ...stuck].map((pod) => ({ pod: podName(pod), why: (kept.includes(pod) && whyKept(pod)) || whyHere(pod) })),
      irreplaceable: kept.map(podName),
      ...(budgets.length > 0 && { budgets }),
      ...(undecided.length > 0 && { undecided }),
      ...reportLastPods({ postponed: last.filter((pod) => !blockOf(pod)), gone }, approved),
    };
  };

  for (;;) {
    const { going = [], kept = [], last = [] } = Object.groupBy(pods, groupOf);
    await evictEach(going);
    const awaited = await findAwaited({ going, kept, last });
    if (last.length > 0 && awaited.length === 0 && !kept.some(isObstacle)) {
      isLastPhase = true;
      end = Math.max(end, clock.mono() + lastPodsMs);
      continue;
    }
    if (awaited.length === 0 || clock.mono() >= end) return await report({ going, kept, last });
    const elapsedMs = clock.mono() - began;
    if (elapsedMs >= Math.min(usualMs, deadlineMs / 4))
      await onBlocked?.(listed(awaited.map((pod) => `${podName(pod)} (${whyHere(pod)})`)));
    await clock.sleep(Math.min(everyMs, Math.max(firstPauseMs, elapsedMs / 2), Math.max(0, end - clock.mono())), signal);
    pods = await read().catch((error: unknown) => {
      if (signal?.aborted || !(error instanceof DeviceError) || error.code !== "LO_CLUSTER_UNREACHABLE") throw error;
      for (const pod of going) note(pod, { why: error.message, isUndecided: true });
      return pods;
    });
  }
}

/** If a budget lets only some of its pods go, those that an operator has approved must be the ones that stay. */
function overriddenLast(pods: readonly Pod[], approved: DrainApprovals | undefined): Pod[] {
  const rankOf = (pod: Pod): number => (approved?.budgets.includes(podName(pod)) ? 1 : 0);
  return pods.toSorted((a, b) => rankOf(a) - rankOf(b));
}

/** Asks the budgets that `drain` would ask, by dry runs. */
export async function previewDrain(access: NodeAccess, machine: string, options: PreviewOptions): Promise<PodPreview[]> {
  const { dryRun, read } = createRequests(access, machine, options);
  const pods = await read();
  const judge = async (pod: Pod): Promise<PodPreview["is"]> => {
    const stays = isKept(pod, options.approved);
    if (pod.deleting || (stays && !hasLocalVolume(pod))) return "stays";
    const blocked = await dryRun(pod, pods);
    if (blocked?.isUndecided)
      throw new DeviceError("LO_CLUSTER_UNREACHABLE", { target: machine, operation: `evict ${podName(pod)}`, effect: "none" }, blocked.why);
    if (blocked?.budget) return "protected";
    return blocked || stays ? "stays" : "evictable";
  };
  const previews: PodPreview[] = [];
  for (const pod of pods) previews.push({ pod: podName(pod), is: await judge(pod) });
  return previews;
}

/** What a pod that is marked for deletion still waits for. */
function whyNotGone({ finalizers, finished, graceSeconds }: PodRead): string {
  if (graceSeconds === 0 && finalizers.length > 0) return `still terminating; waiting for finalizers: ${finalizers.join(", ")}`;
  if (finished) return "still terminating; its containers have ended, but its node has not confirmed that its volumes are unmounted";
  return `still terminating; its termination grace period is ${graceSeconds}s and its node has not confirmed that it stopped`;
}
