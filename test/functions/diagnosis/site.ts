import { onTestFinished } from "vitest";
import { finderOf } from "#adapters/inventory/mod.ts";
import { keepAttention } from "#events";
import { findSick } from "#functions/diagnosis/attention.ts";
import { watchHealth } from "#functions/diagnosis/watcher.ts";
import { watchCluster } from "#functions/recovery/watcher.ts";
import { startRig } from "../rig.ts";

const minutes = 60_000;

/** A site that watches the health of its machines. With `recovers`, it also notices losses. */
export async function startSite({ recovers = false, ...options }: Parameters<typeof startRig>[0] & { recovers?: boolean }) {
  const rig = await startRig(options);
  const { clock, ports, runtime, worker, world } = rig;
  world.api.watchMs = 10_000;
  const watch = async () => {
    const health = watchHealth(runtime, ports);
    const nodes = () => ports.cluster.seen()?.nodes;
    const stops = [
      await ports.cluster.watch(health.saw),
      health,
      keepAttention({
        runtime,
        placeOf: finderOf(ports.inventory),
        sources: {},
        diagnose: findSick({ runtime, ports }),
        nodes,
        own: () => [],
      }),
      ...(recovers ? [await watchCluster({ cluster: ports.cluster, runtime, runs: worker.runs, graceMs: 40_000 })] : []),
    ];
    return async () => {
      for (const stop of stops.splice(0)) await stop();
    };
  };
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
