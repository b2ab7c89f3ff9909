import { allMachines } from "#adapters/inventory/port.ts";
import { bucketCopy, type Controller, isSameJson, type RuntimeContext, resyncMs } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { maxWithPods } from "../fleet-view.ts";
import { petsRecord } from "./records.ts";

const unreachableMs = 10_000;
const atOnce = 16;

/**
 * Stores which machines run pet pods, for lists that are too long to read the pods of each machine. A small site needs no such controller.
 * Before an action, the guard `pet` reads the pods itself.
 */
export function petsController(
  { picture, store }: RuntimeContext,
  { cluster, inventory }: Pick<Ports, "cluster" | "inventory">,
): Controller | undefined {
  const size = allMachines(inventory).length;
  if (size <= maxWithPods) return undefined;
  // A round lists every pod, so a larger fleet is read less often: at 10,000 machines, every 32 minutes.
  const everyMs = resyncMs * Math.min(4, Math.max(1, size / 2500));
  return {
    name: "pets",
    task: "find the machines that run pet pods",
    runsOn: "leader",
    everyMs,
    retryMs: everyMs / 4,
    async reconcile({ each, signal }): Promise<number | undefined> {
      if (!cluster.seen()?.reachable) return unreachableMs;
      const found = await cluster.pets(signal);
      const seen = await bucketCopy(picture, "seen");
      const machines = new Set([...found.keys(), ...petsRecord.allIn(seen).map(({ machine }) => machine)]);
      const changed = [...machines].filter((machine) => !isSameJson(found.get(machine), petsRecord.in(seen, machine)?.pods));
      await each(changed, atOnce, (machine) => {
        const pods = found.get(machine);
        return petsRecord.change(store, machine, () => (pods ? { machine, pods } : null));
      });
      return undefined;
    },
  };
}
