// While Talos shuts down, the kubelet rejects each new pod of a DaemonSet that tolerates every taint. Kubernetes replaces such a Failed pod
// with a backoff of up to 15 minutes, but replaces an evicted pod at once.
import { ignoreDeviceFailure, type Step, withTimeout } from "#events";
import type { PublicPorts } from "../define/define.ts";
import type { AdaptProbe } from "./steps.ts";

type Evicting = Pick<PublicPorts, "cluster"> & Partial<Pick<PublicPorts, "history" | "restrictions">>;

/** Some waits poll several times a second, which is too often for a list of pods. */
const intervalMs = 10_000;
const timeoutMs = 10_000;
/** A pod that keeps failing has another cause than the shutdown, and an operator needs to see its status. */
const roundsPerBoot = 3;

/**
 * Returns a wrapper that makes a probe also evict the machine's Failed DaemonSet pods. Use it for every wait that follows a boot: the
 * Node's readiness, its GPUs and Talos's own readiness may all depend on such a pod. A failed eviction is retried, and never fails the wait.
 */
export function evictingFailedPods(machine: string, step: Step, { cluster, history, restrictions }: Evicting): AdaptProbe {
  // A site's function that calls a public fragment may lack these ports.
  if (step.self.isPlan || cluster.absent || !history || !restrictions) return (probe) => probe;
  const rounds = new Map<string, number>();
  let listedAt = Number.NEGATIVE_INFINITY;

  const evict = async (signal: AbortSignal): Promise<void> => {
    listedAt = history.now();
    const pods = (await cluster.failedDaemonPods?.(machine, signal)) ?? [];
    if (pods.length === 0 || (await restrictions.isObserved?.(machine))) return;
    const bootId = (await cluster.node(machine, signal))?.bootID ?? "";
    const done = rounds.get(bootId) ?? 0;
    if (done >= roundsPerBoot) return;
    const refusals = await Promise.all(pods.map((pod) => cluster.evict?.(machine, pod, signal)));
    if (refusals.includes(undefined)) rounds.set(bootId, done + 1);
  };

  return (probe) => async (signal) => {
    let isMet = false;
    try {
      const found = await probe(signal);
      isMet = Boolean(found);
      return found;
    } finally {
      const isDue = isMet || Math.abs(history.now() - listedAt) >= intervalMs;
      if (isDue && !signal.aborted) await evict(withTimeout(signal, timeoutMs)).catch(ignoreDeviceFailure);
    }
  };
}
