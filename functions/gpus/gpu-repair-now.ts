import { gpuRepairRequested, nodeRetired, RefusedError } from "#events";
import { defineRunbook } from "../shared/define/runbook.ts";
import { setAside } from "../shared/rules/gpus/gpu-repair.ts";
import { restartRunAfterBoot } from "../shared/steps/bring-back.ts";
import gpuRepair from "./gpu-repair.ts";
import { previewGpuRepair } from "./steps/preview.ts";

/** Run `gpu-repair` on request, even if a mass failure or a budget blocks the automatic repair. */
export default defineRunbook(
  {
    id: "gpu-repair-now",
    revision: 7,
    ifInterrupted: restartRunAfterBoot,
    on: gpuRepairRequested,
    acts: gpuRepair.acts,
    aim: "on",
    cancelOn: nodeRetired,
    question: gpuRepair.question,
    timeout: gpuRepair.timeout,
    traits: {
      operation: "a GPU repair",
      worksOn: "machine",
      takesOverFrom: [],
      quietHours: "ignores",
      mayRestartOneOfTwo: false,
      ifParentTimesOut: "continue",
      label: "Repairing a GPU",
      phrases: ["is having its GPUs repaired", "had its GPU faults handled", "was not repaired"],
      preview: previewGpuRepair,
    },
  },
  async ({ event, step, ports }) => {
    const { machine } = event.data;
    await step.read("see that no GPU is set aside", async () => {
      const [aside] = setAside(await ports.gpus.of(machine));
      const hint = `When the GPU is fixed: lightsout gpus release ${machine}`;
      if (aside) throw new RefusedError(`GPU ${aside.address} of ${machine} is out of service: ${aside.lemon?.why}`, { hint });
    });
    return await gpuRepair.handler({ event, step, ports: ports as never });
  },
);
