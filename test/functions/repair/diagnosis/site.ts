import { only } from "../../controllers.ts";
import { startRig } from "../../rig.ts";

const minutes = 60_000;

/** A site that watches the health of its machines. With `recovers`, it also notices losses. */
export async function startSite({ recovers = false, ...options }: Parameters<typeof startRig>[0] & { recovers?: boolean }) {
  const rig = await startRig(options);
  const { ports, world } = rig;
  world.api.watchMs = 10_000;
  /** Without `recovers`, that controller only watches the cluster for the others. */
  const adapt = (controller) =>
    controller.name === "recovery"
      ? { ...controller, problems: undefined, ...(!recovers && { everyMs: 60 * minutes, reconcile: async () => undefined }) }
      : only(["incidents", "diagnosis", "baseline", "attention"])(controller);
  await rig.restart({ adapt });
  await rig.pass(1);
  return {
    ...rig,
    box: world.machine,
    diagnosis: (machine: string) => ports.diagnoses.of(machine),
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
