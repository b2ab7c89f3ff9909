// Whether a restarted machine can run pods.
import { type PodView, workloadOf } from "#adapters/cluster/port.ts";
import { listed } from "#events";
import type { Ports } from "../define/define.ts";
import { startupTaint } from "../rules/diagnosis/facts.ts";
import type { Agents } from "../rules/journals.ts";

const isReadyAgent = ({ daemonSet, deleting, ready }: PodView): boolean => daemonSet && ready === true && !deleting;

/** The DaemonSets that are ready on a machine. This is derived from its pods, so Lightsout needs no permission to read DaemonSets. */
export const readyAgents = (pods: readonly PodView[]): Agents =>
  Object.fromEntries(pods.filter(isReadyAgent).map((pod) => [workloadOf(pod), pod.started ?? null]));

/** A DaemonSet as `namespace/name`. */
export const shortName = (daemonSet: string): string => daemonSet.replace("/DaemonSet/", "/");

/**
 * Returns a function that says why a machine that has restarted since `before` was noted takes no pods, or `null` if it does. A DaemonSet
 * without a pod on any Node was uninstalled, and is not expected.
 *
 * @param graceMs how long the Node must have been Ready and free of startup and out-of-service taints before a DaemonSet counts as
 * uninstalled, because this machine may be the only one that runs it
 */
export function createPodsProbe(
  machine: string,
  before: Agents,
  { cluster, history }: Ports,
  graceMs: number,
): (signal?: AbortSignal) => Promise<string | null> {
  let openSince: number | undefined;
  return async (signal) => {
    const [node, pods] = await Promise.all([
      cluster.node(machine, signal),
      Object.keys(before).length > 0 ? cluster.pods(machine, signal) : [],
    ]);
    const now = readyAgents(pods);
    // Longhorn attaches no volume to a cordoned Node.
    const deferred = new Set(node?.unschedulable ? pods.filter(({ hasClaims }) => hasClaims).map(workloadOf) : []);
    const expected = Object.entries(before).filter(([name]) => !deferred.has(name));
    // After a quick restart, a pod keeps its status from the previous boot until the kubelet updates it, so its start time must change.
    const missing = expected.flatMap(([name, started]) =>
      now[name] === undefined || (started !== null && now[name] === started) ? name : [],
    );
    const taint = startupTaint(node);

    const isOpen = node?.ready === "true" && !node.outOfService && taint === undefined;
    openSince = isOpen ? (openSince ?? history.now()) : undefined;
    const absent = missing.filter((name) => !pods.some((pod) => workloadOf(pod) === name));
    const isOverdue = absent.length > 0 && openSince !== undefined && history.now() - openSince >= graceMs;
    const replicas = isOverdue ? await cluster.replicas(absent, signal) : undefined;

    const names = missing.filter((name) => replicas?.get(name) !== 0).map(shortName);
    const failed = pods.filter((pod) => pod.phase === "Failed" && missing.includes(workloadOf(pod))).map(({ name }) => name);
    const reasons = [
      node?.ready !== "true" && "its Node is not Ready",
      taint !== undefined && `its Node still has the startup taint ${taint}`,
      names.length > 0 && `the ${names.length > 1 ? `DaemonSets ${listed(names)} are` : `DaemonSet ${names[0]} is`} not ready on it yet`,
      failed.length > 0 && `Kubernetes has not replaced the Failed ${failed.length > 1 ? "pods" : "pod"} ${listed(failed)}`,
    ];
    return reasons.filter(Boolean).join(", and ") || null;
  };
}
