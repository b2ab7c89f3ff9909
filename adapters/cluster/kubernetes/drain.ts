import { BusyError, type Clock, DeviceError, listed } from "#events";
import { type DrainReport, type DrainRequest, hasEnded, type PodIdentity, type PodPreview, podName, whyKept, workloadOf } from "../port.ts";
import { budgetIn, describeBudget, type Refusing } from "./budgets.ts";
import { refusal } from "./failures.ts";
import type { NodeAccess } from "./nodes.ts";
import { type PodRead, readPods } from "./pods.ts";

interface DrainOptions extends DrainRequest {
  readonly clock: Clock;
  /** The longest time between two checks of the Node. */
  readonly everyMs: number;
  readonly signal?: AbortSignal | undefined;
}

/** Why the API has not evicted a pod. */
interface Blocked {
  readonly why: string;
  readonly retryAfterMs?: number | undefined;
  readonly budget?: Refusing | undefined;
  /** The API was busy or away, so no budget has been asked. */
  readonly isUndecided?: boolean;
}

/** A pod that takes longer than the default termination grace period to end is reported, like one whose eviction is refused. */
const usualMs = 30_000;
/** Most pods end at once, so the first checks come soon. */
const firstPauseMs = 250;
/** The last check is at the deadline, and a pod that has just arrived is still evicted then. */
const lastRoundMs = 15_000;
const notAsked: Blocked = { why: "the drain timed out before evicting it", isUndecided: true };

const holdsDrain = (pod: PodRead): boolean => !pod.daemonSet && !pod.mirror && !hasEnded(pod);

/**
 * Evicts pods through the eviction API (policy/v1) until no evictable pod is left or the deadline has passed. Skips DaemonSet and mirror
 * pods, and finished pods that nobody deletes. Never evicts irreplaceable pods, but lists them in `irreplaceable` and, with the reason, in
 * `left`. A pod counts as evicted only when its object is gone: a kubelet reports the end first, and deletes the object after unmounting.
 * Refused evictions are retried until the deadline. So is every request while the API does not answer, except for the very first read.
 */
export async function drain(access: NodeAccess, machine: string, options: DrainOptions): Promise<DrainReport> {
  const { clock, deadlineMs, everyMs, onBlocked, onlyOfMachine, signal } = options;
  const began = clock.mono();
  const end = began + deadlineMs;
  const asked = new Map<string, PodRead>();
  const blocks = new Map<string, Blocked>();
  const notBefore = new Map<string, number>();
  const blockOf = (pod: PodRead) => blocks.get(pod.uid) ?? notAsked;
  const left = (pods: readonly PodRead[]) => pods.map((pod) => ({ pod: podName(pod), why: whyKept(pod) ?? blockOf(pod).why }));

  let pods = await readPods(access, machine, signal);
  const first = new Set(pods.map(({ uid }) => uid));
  // A controller may make its machine's pod again in spite of the cordon. Its budget has been asked, and evicting it again would never end.
  const hasReturned = (pod: PodRead) =>
    pod.ofMachine &&
    !first.has(pod.uid) &&
    !asked.has(pod.uid) &&
    asked.values().some((one) => workloadOf(one) === workloadOf(pod) && !one.deleting);
  for (;;) {
    const here = pods.filter((pod) => holdsDrain(pod) && (!onlyOfMachine || pod.ofMachine));
    const kept = here.filter((pod) => whyKept(pod) !== undefined);
    const going = here.filter((pod) => whyKept(pod) === undefined && !hasReturned(pod));
    for (const pod of going) {
      if (pod.deleting) {
        if (!asked.has(pod.uid)) asked.set(pod.uid, pod);
        blocks.set(pod.uid, { why: whyNotGone(pod) });
      } else if (clock.mono() >= (notBefore.get(pod.uid) ?? 0) && clock.mono() < end + lastRoundMs) {
        const blocked = await evict(access, machine, pod, signal);
        if (!blocked) asked.set(pod.uid, pod);
        // A budget's refusal stands until the API decides otherwise.
        if (!blocked || blocked.budget || !blockOf(pod).budget) blocks.set(pod.uid, blocked ?? { why: "evicted, not gone yet" });
        notBefore.set(pod.uid, clock.mono() + (blocked?.retryAfterMs ?? 0));
      }
    }
    if (going.length === 0 || clock.mono() >= end) {
      // A pod with a local volume stays, but its budget may protect more than that volume, as that of a Ceph OSD does.
      const tried = kept.filter((pod) => pod.irreplaceable === "local-volume" && !pod.deleting);
      for (const pod of tried) blocks.set(pod.uid, (await evict(access, machine, pod, signal, { dryRun: true })) ?? { why: "" });
      const still = new Set(going.map((pod) => pod.uid));
      const refused = [...tried, ...going].flatMap((pod) => (blockOf(pod).budget ? { pod, name: blockOf(pod).budget?.name } : []));
      const budgets = await Promise.all(refused.map((one) => describeBudget(access, machine, one, signal)));
      const undecided = [...tried, ...going].filter((pod) => blockOf(pod).isUndecided).map(podName);
      return {
        evicted: [...asked.values()].filter(({ uid }) => !still.has(uid)).map(podName),
        left: left([...kept, ...going]),
        irreplaceable: kept.map(podName),
        ...(budgets.length > 0 && { budgets }),
        ...(undecided.length > 0 && { undecided }),
      };
    }
    const blocking = left(going.filter((pod) => !asked.has(pod.uid) || clock.mono() >= began + usualMs));
    if (blocking.length > 0) await onBlocked?.(listed(blocking.map((one) => `${one.pod} (${one.why})`)));
    await clock.sleep(Math.min(everyMs, Math.max(firstPauseMs, (clock.mono() - began) / 2), Math.max(0, end - clock.mono())), signal);
    pods = await readPods(access, machine, signal).catch((error: unknown) => {
      if (signal?.aborted || !(error instanceof DeviceError) || error.code !== "LO_CLUSTER_UNREACHABLE") throw error;
      for (const pod of going) if (!blockOf(pod).budget) blocks.set(pod.uid, { why: error.message, isUndecided: true });
      return pods;
    });
  }
}

/** Asks the budgets that `drain` would ask, by dry runs. */
export async function previewDrain(access: NodeAccess, machine: string, signal: AbortSignal | undefined): Promise<PodPreview[]> {
  const judge = async (pod: PodRead): Promise<PodPreview["is"]> => {
    const isKept = whyKept(pod) !== undefined;
    if (pod.deleting || (isKept && pod.irreplaceable !== "local-volume")) return "stays";
    const blocked = await evict(access, machine, pod, signal, { dryRun: true });
    if (blocked?.isUndecided)
      throw new DeviceError("LO_CLUSTER_UNREACHABLE", { target: machine, operation: `evict ${podName(pod)}`, effect: "none" }, blocked.why);
    if (blocked?.budget) return "protected";
    return blocked || isKept ? "stays" : "evictable";
  };
  const previews: PodPreview[] = [];
  for (const pod of (await readPods(access, machine, signal)).filter(holdsDrain))
    previews.push({ pod: podName(pod), is: await judge(pod) });
  return previews;
}

/** What a pod that is marked for deletion still waits for. */
function whyNotGone({ finalizers, finished, graceSeconds }: PodRead): string {
  if (graceSeconds === 0 && finalizers.length > 0) return `still terminating; waiting for finalizers: ${finalizers.join(", ")}`;
  if (finished) return "still terminating; its containers have ended, but its node has not confirmed that its volumes are unmounted";
  return `still terminating; its termination grace period is ${graceSeconds}s and its node has not confirmed that it stopped`;
}

/**
 * `undefined` when the eviction was accepted or the pod is gone; otherwise why the pod stays. Safe to repeat, because the request names the
 * pod's uid. With `dryRun` the API only asks the pod's budget. With `force` it does not wait for the kubelet.
 */
export async function evict(
  { client }: NodeAccess,
  machine: string,
  { name, namespace, uid }: PodIdentity,
  signal: AbortSignal | undefined,
  { dryRun = false, force = false } = {},
): Promise<Blocked | undefined> {
  const deleteOptions = { preconditions: { uid }, ...(dryRun && { dryRun: ["All"] }), ...(force && { gracePeriodSeconds: 0 }) };
  try {
    await client.call({
      method: "POST",
      path: `/api/v1/namespaces/${encodeURIComponent(namespace)}/pods/${encodeURIComponent(name)}/eviction${dryRun ? "?dryRun=All" : ""}`,
      target: machine,
      operation: `evict ${namespace}/${name}`,
      body: { apiVersion: "policy/v1", kind: "Eviction", metadata: { name, namespace }, deleteOptions },
      signal,
    });
    return undefined;
  } catch (error) {
    const refused = refusal(error);
    if (signal?.aborted || !(error instanceof DeviceError)) throw error;
    if (!refused) return { why: error.message, isUndecided: true };
    // 404: the pod is already gone. 409: a new pod has the same name, and the next check handles it.
    if (refused.status === 404 || refused.status === 409) return undefined;
    return {
      why: [refused.message, ...refused.causes].join(" "),
      retryAfterMs: refused.retryAfterMs,
      budget: budgetIn(refused),
      // A 500 can last for ever, as when a webhook is down.
      isUndecided: error instanceof BusyError || refused.status > 500,
    };
  }
}
