import { podName } from "#adapters/cluster/port.ts";
import { gpuPodsCrashed, listed } from "#events";
import { defineRunbook } from "../shared/define/runbook.ts";
import { readCrashedPods } from "./probes/crashed-pods.ts";

/**
 * Evict the GPU pods that have crashed on a machine with a faulty or out-of-service GPU, if a drain would evict them without asking.
 * Healthy pods keep running.
 */
export default defineRunbook(
  {
    id: "gpu-evict",
    on: gpuPodsCrashed,
    timeout: "10m",
    // This runbook declares no actions, so it claims no machine: pods also move while the repair waits for jobs, a budget or an operator.
    traits: {
      operation: "an eviction of crashed GPU pods",
      startsRuns: false,
      phrases: ["is losing its crashed GPU pods", "had its crashed GPU pods evicted", "kept its GPU pods"],
    },
  },
  async ({ event, step, ports }) => {
    const { machine, uids } = event.data;
    // The checks are in the same step as the evictions, because a run may be resumed much later.
    const evict = async (signal: AbortSignal): Promise<string[]> => {
      const { crashed } = await readCrashedPods(machine, ports, signal);
      const names: string[] = [];
      for (const pod of crashed.filter(({ uid, whyStays }) => uids.includes(uid) && whyStays === undefined)) {
        if (pod.isTerminating || (await ports.cluster.evict(machine, pod, signal)) === undefined) names.push(podName(pod));
      }
      return names;
    };
    const evicted = await step.run("evict its crashed GPU pods", evict, { planned: [] });
    if (evicted.length === 0) return step.endsAs("needless", "no crashed GPU pod is left that may be evicted");

    const message = `evicted ${listed(evicted)}, which had crashed on a machine with a faulty GPU`;
    await step.run("report", () => ports.cluster.report(machine, { reason: "LightsoutEvictedGpuPods", message, type: "Warning" }));
    return message;
  },
);
