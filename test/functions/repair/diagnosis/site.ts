import { onTestFinished } from "vitest";
import { only, startControllers } from "../../controllers.ts";
import { startRig } from "../../rig.ts";

const minutes = 60_000;

/** A site that watches the health of its machines. With `recovers`, it also notices losses. */
export async function startSite({ recovers = false, ...options }: Parameters<typeof startRig>[0] & { recovers?: boolean }) {
  const rig = await startRig(options);
  const { clock, ports, runtime, worker, world } = rig;
  world.api.watchMs = 10_000;
  /** Without `recovers`, that controller only watches the cluster for the others. */
  const adapt = (controller) =>
    controller.name === "recovery"
      ? { ...controller, problems: undefined, ...(!recovers && { everyMs: 60 * minutes, reconcile: async () => undefined }) }
      : only(["diagnosis", "baseline", "attention"])(controller);
  const watch = () => startControllers({ worker, ports }, { adapt });
  let stop = await watch();
  onTestFinished(() => stop());
  await clock.sleep(minutes);
  return {
    ...rig,
    box: world.machine,
    pass: (count: number) => clock.sleep(count * minutes),
    entries: () => runtime.attention.all(),
    diagnosis: (machine: string) => ports.diagnoses.of(machine),
    /** Forgets all that is not in the store. */
    async restart() {
      await stop();
      stop = await watch();
    },
    /** Changes how the watch shows the Nodes. */
    showNodes(change) {
      const { seen } = world.ports.cluster;
      world.ports.cluster.seen = () => {
        const picture = seen();
        return picture && { ...picture, nodes: change(picture.nodes) };
      };
    },
  };
}
