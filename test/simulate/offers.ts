import { keepsGpuPodsOff } from "#adapters/cluster/port.ts";
import type { FakeWorld } from "#functions/testing/mod.ts";
import { gpusOf } from "#functions/testing/workloads.ts";
import { poolIn, takesPods } from "./pool.ts";

/** A template is learned after five minutes. A look once a minute sees at least four of them. */
const lastingMs = 4 * 60_000;

export interface Offers {
  /** Call this once a minute. */
  look(): void;
  /** When a serving machine of the pool last came to offer another number of GPUs for good. */
  changedAt(): number;
}

/** Records from the outside when the template of a machine changes. */
export function createOffers(world: FakeWorld, now: () => number): Offers {
  const lasting = new Map<string, number>();
  const differsSince = new Map<string, number>();
  let changedAt = 0;
  return {
    look() {
      for (const box of poolIn(world)) {
        const { facts, name, node } = box;
        const differs = takesPods(box) && !keepsGpuPodsOff(node) && gpusOf(box) !== (lasting.get(name) ?? facts.gpus);
        const since = differsSince.get(name) ?? now();
        if (differs) differsSince.set(name, since);
        else differsSince.delete(name);
        if (!differs || now() - since < lastingMs) continue;
        lasting.set(name, gpusOf(box));
        changedAt = now();
      }
    },
    changedAt: () => changedAt,
  };
}
