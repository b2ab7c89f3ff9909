import { gpuFault, RefusedError } from "#events";
import { defineRunbook } from "../shared/define/runbook.ts";

/**
 * Check a machine's GPUs because another program reported a fault. The report is recorded with Lightsout's own findings, and does not start
 * a repair by itself.
 */
export default defineRunbook(
  { id: "gpu-fault", revision: 1, on: gpuFault, traits: { operation: "a GPU fault assessment", startsRuns: false }, timeout: "10m" },
  async ({ event, step, ports }) => {
    const { machine } = event.data;
    if (ports.inventory.machine(machine).gpus === 0)
      throw new RefusedError(`${machine} has no GPUs in the inventory`, { hint: "Set gpus for it in lightsout.yaml" });
    const look = async (signal: AbortSignal) =>
      (await ports.gpus.inspect(machine, signal, event.data)).faults.map(
        ({ gpu = "a GPU", verdict }) => `${gpu}: ${verdict.cause}, ${verdict.why}`,
      );
    const faults = await step.run("look at its GPUs", look, { planned: [] });
    return faults.join("; ") || `no GPU of ${machine} has a fault`;
  },
);
