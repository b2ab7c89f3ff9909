import { type Clock, DeviceError, listed } from "#events";
import { type DrainReport, type DrainRequest, hasEnded } from "../port.ts";
import { refusal } from "./failures.ts";
import type { NodeAccess } from "./nodes.ts";
import { type PodRead, readPods } from "./pods.ts";

interface DrainOptions extends DrainRequest {
  readonly clock: Clock;
  /** Time between two checks of the Node. */
  readonly everyMs: number;
  readonly signal?: AbortSignal | undefined;
}

/** A pod that takes longer than the default grace period to end is reported, like one whose eviction is refused. */
const usualMs = 30_000;

const nameOf = (pod: PodRead) => `${pod.namespace}/${pod.name}`;

/**
 * Evicts pods through the eviction API (policy/v1) until no evictable pod is left or the deadline has passed. Skips DaemonSet and mirror
 * pods, and finished pods that nobody deletes. Never evicts irreplaceable pods, but lists them in `irreplaceable` and, with the reason, in
 * `left`. A pod counts as evicted only when its object is gone: a kubelet reports the end first, and deletes the object after unmounting.
 * Refused evictions are retried until the deadline. So is every request while the API does not answer, except for the very first read.
 */
export async function drain(access: NodeAccess, machine: string, options: DrainOptions): Promise<DrainReport> {
  const { clock, deadlineMs, everyMs, onBlocked, signal } = options;
  const slowAt = clock.mono() + usualMs;
  const end = clock.mono() + deadlineMs;
  const asked = new Map<string, string>();
  const why = new Map<string, string>();
  const notBefore = new Map<string, number>();
  const left = (pods: readonly PodRead[]) =>
    pods.map((pod) => ({
      pod: nameOf(pod),
      why: pod.irreplaceable ? keptFor[pod.irreplaceable] : (why.get(pod.uid) ?? "the deadline passed before its turn"),
    }));

  let pods = await readPods(access, machine, signal);
  for (;;) {
    const here = pods.filter((pod) => !pod.daemonSet && !pod.mirror && !hasEnded(pod));
    const irreplaceable = here.filter((pod) => pod.irreplaceable !== undefined);
    const going = here.filter((pod) => pod.irreplaceable === undefined);
    for (const pod of going) {
      if (pod.deleting) {
        asked.set(pod.uid, nameOf(pod));
        why.set(pod.uid, whyNotGone(pod));
      } else if (clock.mono() >= (notBefore.get(pod.uid) ?? 0) && clock.mono() < end) {
        const blocked = await evict(access, machine, pod, signal);
        if (!blocked) asked.set(pod.uid, nameOf(pod));
        why.set(pod.uid, blocked?.why ?? "evicted, not gone yet");
        notBefore.set(pod.uid, clock.mono() + (blocked?.retryAfterMs ?? 0));
      }
    }
    const over = clock.mono() >= end;
    if (going.length === 0 || over) {
      const still = new Set(going.map((pod) => pod.uid));
      const evicted = [...asked].filter(([uid]) => !still.has(uid)).map(([, name]) => name);
      return { evicted, left: left([...irreplaceable, ...going]), irreplaceable: irreplaceable.map(nameOf) };
    }
    const blocking = left(going.filter((pod) => !asked.has(pod.uid) || clock.mono() >= slowAt));
    if (blocking.length > 0) await onBlocked?.(listed(blocking.map((one) => `${one.pod} (${one.why})`)));
    await clock.sleep(Math.min(everyMs, Math.max(0, end - clock.mono())), signal);
    pods = await readPods(access, machine, signal).catch((error: unknown) => {
      if (signal?.aborted || !(error instanceof DeviceError) || error.code !== "LO_CLUSTER_UNREACHABLE") throw error;
      for (const pod of going) why.set(pod.uid, error.message);
      return pods;
    });
  }
}

/** What a pod that is marked for deletion still waits for. */
function whyNotGone({ finalizers, finished, graceSeconds }: PodRead): string {
  if (graceSeconds === 0 && finalizers.length > 0) return `still terminating; it waits for its finalizers: ${finalizers.join(", ")}`;
  if (finished) return "still terminating; its containers have ended, but its node has not confirmed that its volumes are unmounted";
  return `still terminating; its grace period is ${graceSeconds}s and its node has not confirmed the end`;
}

const keptFor = {
  unmanaged: "irreplaceable: no controller would start it again",
  "local-volume": "irreplaceable: it has a volume on this machine",
  pet: "irreplaceable: marked lightsout.dev/pet=true",
} as const;

/**
 * `undefined` when the eviction was accepted or the pod is gone; otherwise why the pod stays. Safe to repeat, because the request names the
 * pod's uid.
 */
async function evict(
  { client }: NodeAccess,
  machine: string,
  pod: PodRead,
  signal: AbortSignal | undefined,
): Promise<{ why: string; retryAfterMs: number | undefined } | undefined> {
  const { name, namespace, uid } = pod;
  try {
    await client.call({
      method: "POST",
      path: `/api/v1/namespaces/${encodeURIComponent(namespace)}/pods/${encodeURIComponent(name)}/eviction`,
      target: machine,
      operation: `evict ${namespace}/${name}`,
      body: { apiVersion: "policy/v1", kind: "Eviction", metadata: { name, namespace }, deleteOptions: { preconditions: { uid } } },
      signal,
    });
    return undefined;
  } catch (error) {
    const refused = refusal(error);
    if (signal?.aborted || !(error instanceof DeviceError)) throw error;
    // 404: the pod is already gone. 409: a new pod has the same name, and the next check handles it.
    if (refused?.status === 404 || refused?.status === 409) return undefined;
    const why = refused ? [refused.message, ...refused.causes].join(" ") : error.message;
    return { why, retryAfterMs: refused?.retryAfterMs };
  }
}
