import { gpuReleaseRequested, openFaults } from "#events";
import { defineRunbook } from "../shared/define/runbook.ts";
import { previewGpuRelease } from "../shared/previews/nodes.ts";
import { setAside } from "../shared/rules/gpus/gpu-repair.ts";
import { passive } from "../shared/rules/traits.ts";
import { beginningAnew } from "../shared/steps/bring-back.ts";
import { uncordonWhenBack } from "../shared/steps/uncordon-verified.ts";
import { allowGpuPods } from "./steps/gpu-pods.ts";

/**
 * Give the GPUs of a machine back to the cluster at an operator's request: close their faults, and allow GPU pods. It claims the machine,
 * so it ends a repair that is only waiting, and removes any marks that a repair has left. Nothing is restarted.
 */
export default defineRunbook(
  {
    id: "gpu-release",
    revision: 2,
    ifInterrupted: beginningAnew,
    on: gpuReleaseRequested,
    acts: ["settle-node"],
    timeout: "2h",
    traits: {
      operation: "a GPU release",
      worksOn: "machine",
      takesOverFrom: [],
      quietHours: "ignores",
      mayRestartOneOfTwo: false,
      ifParentTimesOut: "continue",
      phrases: passive("opened to GPU pods"),
      preview: previewGpuRelease,
    },
  },
  async ({ event, step, ports }) => {
    const { machine, reason } = event.data;
    const why = `released by ${event.lsactor}${reason ? `: ${reason}` : ""}`;
    await step.run("end its faults", async () => {
      const record = await ports.gpus.of(machine);
      const faults = openFaults(record).map(({ id }) => id);
      await ports.gpus.end(machine, faults, { how: "dismissed", why });
      for (const { address } of setAside(record)) await ports.gpus.setLemon(machine, address, undefined);
    });
    await allowGpuPods(machine, step, ports);
    // A machine that is asleep, off or quarantined stays cordoned until it is back.
    const mayServe = async (signal: AbortSignal) => {
      const [{ entry }, node] = await Promise.all([ports.capacity.of(machine), ports.cluster.node(machine, signal)]);
      return entry.want !== "off" && !entry.quarantine && node?.ready === "true";
    };
    const wasRepaired = step.self.marks.includes("no-gpu-pods");
    if (wasRepaired && (await step.read("see whether it serves", mayServe))) await uncordonWhenBack(machine, {}, step, ports);
    return "GPU pods can be scheduled on it again";
  },
);
