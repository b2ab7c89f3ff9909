// The default demo's GPU pool scales. Its third machine has no work, so it sleeps after the recovery and the user can wake it.
import type { RackMachine } from "#test/lab/rack.ts";
import { protectedRack } from "./closet.ts";
import { type Lab, labSpeed } from "./lab.ts";

const spare: RackMachine = { name: "gpu-03", bmc: "dell", model: "PowerEdge R740", gpus: 2, bootMs: 45_000 };

/** Options of `startLab` for the default demo. */
export const defaultRack = { machines: [...protectedRack, spare], more: { pools: { gpu: { scale: { min: 0 } } } } };

/** The data of the `scale-up-requested` that the demo suggests. */
export const scaleUpData = { pool: "gpu", add: 1 };

const sleepsWithinMs = 12 * 60_000;
/** The speed of the lab's clock until the spare begins to shut down. */
const idleSpeed = 40;

/**
 * Gives the recovered machine a Job, so that it stays awake, and waits for the spare to sleep. The wait may end without that, because the
 * user can already hold the spare or freeze the site.
 */
export async function letSpareSleep(lab: Lab, recovered: string, say: (line: string) => void): Promise<void> {
  const { clock, rack } = lab;
  rack.kube.addPod({ name: "render", node: recovered, owner: "Job", requests: { "nvidia.com/gpu": "1" } });
  say(`The GPU pool scales with demand. ${spare.name} has no work, so it sleeps after ten idle minutes (a few seconds here)`);
  for (const end = clock.mono() + sleepsWithinMs; clock.mono() < end; await clock.sleep(5000)) {
    const sleep = (await lab.lightsout.worker.runs.since(0, spare.name)).find((run) => run.function === "sleep");
    if (sleep?.status === "finished") break;
    clock.speed(sleep ? labSpeed : idleSpeed);
  }
  clock.speed(labSpeed);
}
