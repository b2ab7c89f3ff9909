import { earlyEviction, type PodIdentity, podName, workloadsOn } from "#adapters/cluster/port.ts";
import { cordonStep, listed, type Step } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { whyNotSilent } from "../probes/signs-of-life.ts";
import { isWorkload } from "../rules/fates.ts";

/** A machine that has not renewed its lease since `lease`. */
interface Silence {
  readonly machine: string;
  readonly lease: string;
}

type Refused = PodIdentity & { readonly why: string };

/** The pods that were evicted, as `namespace/name`, and those that were not. */
interface Eviction {
  readonly evicted: readonly string[];
  readonly refused: readonly Refused[];
}

const withReason = (pod: Refused): string => `${podName(pod)} (${pod.why})`;

/**
 * Returns why the eviction must stop, if it must. Every step that cordons or evicts calls this first, because a run may be resumed much
 * later.
 */
async function whyStop({ lease, machine }: Silence, { cluster, evictions }: Ports, signal: AbortSignal): Promise<string | undefined> {
  const node = await cluster.node(machine, signal);
  return node && node.leaseRenewed !== lease ? "it has renewed its lease" : await evictions.obstacle(machine, node);
}

/** Returns why nothing is evicted, or `null` if the machine is still silent and nothing forbids the eviction. */
export const confirmSilence = (silence: Silence, step: Step, ports: Ports): Promise<string | null> =>
  step.read(
    "see that it is still silent",
    async (signal) => (await whyNotSilent(silence.machine, ports, signal)) ?? (await whyStop(silence, ports, signal)) ?? null,
  );

/** Returns the pods that can run elsewhere without a fence, their workloads, and a text about the pods that stay. */
export const findStatelessPods = (
  { machine }: Silence,
  step: Step,
  { cluster, evictions }: Ports,
): Promise<{ readonly stateless: readonly PodIdentity[]; readonly workloads?: readonly string[]; readonly kept: string }> =>
  step.read("find its stateless pods", async (signal) => {
    const pods = (await cluster.podsWithOwners(machine, signal)).filter(isWorkload);
    const reasons = await evictions.whyPodsStay(machine, pods);
    const moving = pods.filter((pod) => !reasons.has(podName(pod)));
    const kept = [...reasons].map(([name, why]) => `${name} (${why})`);
    return {
      stateless: moving.map(({ name, namespace, uid }) => ({ name, namespace, uid })),
      workloads: workloadsOn(moving).workloads,
      kept: kept.length > 0 ? `left in place: ${listed(kept)}` : "no workload is left on it",
    };
  });

/** Cordons the machine, unless a recovery has already. Returns why the eviction must stop, or `null`. */
export const cordonSilent = (silence: Silence, workloads: readonly string[], step: Step, ports: Ports): Promise<string | null> =>
  step.run(cordonStep, async (signal) => {
    const why = await whyStop(silence, ports, signal);
    if (why !== undefined) return why;
    // Record the eviction before the cordon. The recorded lease is what distinguishes a stale Ready condition from a machine that is back.
    await ports.evictions.note(silence.machine, silence.lease, workloads);
    await ports.cluster.cordon(silence.machine, earlyEviction, signal);
    return null;
  });

/**
 * Evicts the pods. A disruption budget may allow more once the first replacements are Ready, so refused pods are retried until Kubernetes
 * would delete them itself.
 */
export async function evictPods(silence: Silence, pods: readonly PodIdentity[], step: Step, ports: Ports): Promise<Eviction> {
  const attempt = async (some: readonly PodIdentity[], signal: AbortSignal) => {
    const stop = await whyStop(silence, ports, signal);
    const refused: Refused[] = [];
    for (const pod of some) {
      const why = stop ?? (await ports.cluster.evict(silence.machine, pod, signal));
      if (why !== undefined) refused.push({ ...pod, why });
    }
    return { refused, isOver: stop !== undefined || refused.length === 0 };
  };
  const first = await step.run("evict its stateless pods", (signal) => attempt(pods, signal));
  let { refused } = first;
  if (!first.isOver) {
    // The retries are recorded in the journal only after the last one. After a crash they are repeated, which is harmless for a pod that is
    // already evicted.
    let left = refused;
    const retry = async (signal: AbortSignal): Promise<{ refused: Refused[] } | undefined> => {
      const next = await attempt(left, signal);
      left = next.refused;
      return next.isOver ? { refused: left } : undefined;
    };
    const last = await step.until("retry the refused evictions", retry, { every: "5s", within: "5m", expectsTimeout: true });
    ({ refused } = last ?? (await step.read("note the refused evictions", () => ({ refused: left }))));
  }
  const stayed = new Set(refused.map(({ uid }) => uid));
  return { evicted: pods.filter(({ uid }) => !stayed.has(uid)).map(podName), refused };
}

/** Says what was evicted and what stays, in the run's result and in an Event on the Node. */
export async function reportEviction({ machine }: Silence, eviction: Eviction, kept: string, step: Step, ports: Ports): Promise<void> {
  const { evicted, refused } = eviction;
  const parts = [
    evicted.length > 0 && `evicted ${listed(evicted)}`,
    refused.length > 0 && `not evicted: ${listed(refused.map(withReason))}`,
  ];
  const result = [...parts, kept].filter(Boolean).join("; ");
  const message = `silent, and cordoned by run ${step.self.run}: ${result}`;
  await step.run("report", () => ports.cluster.report(machine, { reason: "LightsoutEvictedEarly", message, type: "Warning" }));
  step.endsAs(evicted.length > 0 ? undefined : "needless", result);
}
