import { admit, forEachConcurrently, type Permit } from "#events";
import { type PodRemoval, podName } from "../port.ts";
import { evict } from "./evict.ts";
import { field, items } from "./json.ts";
import { changeNode, type NodeAccess, readNode } from "./nodes.ts";
import { listPods, podRead } from "./pods.ts";
import { OUT_OF_SERVICE } from "./view.ts";

/**
 * The out-of-service taint (https://kubernetes.io/docs/concepts/cluster-administration/node-shutdown/#non-graceful-node-shutdown):
 * Kubernetes then deletes the Node's pods and detaches its volumes by force. If the machine still runs, this corrupts file systems. So
 * `proof` must confirm before every write, including a retry after a conflict, that the machine is off.
 */
export async function taintOutOfService(
  access: NodeAccess,
  machine: string,
  permit: Permit,
  proof: () => Promise<void>,
): Promise<"set" | "already"> {
  admit(permit, machine, "taint-out-of-service");
  return await changeNode<"set" | "already">(
    access,
    machine,
    "taint out of service",
    (node) => {
      if (hasTaint(node)) return { done: "already" };
      const taints = [...items(field(node, "spec", "taints")), { key: OUT_OF_SERVICE, value: "nodeshutdown", effect: "NoExecute" }];
      return proof().then(() => ({ patch: { spec: { taints } }, done: "set" as const, gate: () => permit.gate() }));
    },
    permit.signal,
  );
}

const evictionsAtOnce = 8;

/**
 * Does the work of pod GC, which runs only every 20 s and skips a Node that still says Ready. An eviction needs no permission to delete
 * pods, and no disruption budget protects a terminating pod.
 *
 * The order matters. A kubelet never starts a terminating pod, so a pod that was terminating before the proof cannot run after it, however
 * late the eviction arrives. The uid protects a successor with the same name.
 */
export async function removeTerminatingPods(
  access: NodeAccess,
  machine: string,
  proof: () => Promise<void>,
  signal?: AbortSignal,
): Promise<PodRemoval> {
  const read = await readNode(access, machine, "remove terminating pods", signal);
  const listed = hasTaint(read?.node) ? await listPods(access, machine, signal) : [];
  const pods = listed
    .flatMap((pod) => podRead(pod, new Set()) ?? [])
    .filter(({ deleting, mirror, uid }) => deleting && !mirror && uid !== "");
  if (pods.length > 0) await proof();
  const removed: string[] = [];
  const left: PodRemoval["left"][number][] = [];
  await forEachConcurrently(pods, evictionsAtOnce, async (pod) => {
    const blocked = await evict(access, machine, pod, signal, { force: true });
    if (blocked) left.push({ pod: podName(pod), why: blocked.why });
    else removed.push(podName(pod));
  });
  return { removed: removed.sort(), left };
}

/** Removes the taint. Does nothing if the taint or the Node does not exist. */
export const untaintOutOfService = (access: NodeAccess, machine: string, signal?: AbortSignal): Promise<void> =>
  removeTaint(access, machine, OUT_OF_SERVICE, "untaint out of service", signal);

/** Removes the taints with this key. Idempotent, also without a Node. */
export async function removeTaint(
  access: NodeAccess,
  machine: string,
  key: string,
  operation: string,
  signal?: AbortSignal,
): Promise<void> {
  if (!(await readNode(access, machine, operation, signal))) return;
  await changeNode<void>(
    access,
    machine,
    operation,
    (node) => {
      const taints = items(field(node, "spec", "taints"));
      const kept = taints.filter((taint) => field(taint, "key") !== key);
      if (kept.length === taints.length) return { done: undefined };
      return { patch: { spec: { taints: kept.length > 0 ? kept : null } }, done: undefined };
    },
    signal,
  );
}

function hasTaint(node: unknown): boolean {
  return items(field(node, "spec", "taints")).some((taint) => field(taint, "key") === OUT_OF_SERVICE);
}
