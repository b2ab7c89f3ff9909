import type { Step } from "#events";
import type { Ports } from "#functions/shared/define/define.ts";
import { onlyCrashedPodsLeave } from "./gpus.ts";
import type { Happening } from "./happenings.ts";
import { happening } from "./kept.ts";
import type { Sabotage } from "./process.ts";
import { without } from "./sabotage.ts";

interface Given {
  readonly step: Step;
  readonly ports: Ports;
}

/** Changes what the handler of `gpu-repair` works with. */
const repairWith = (change: (given: Given) => Partial<Given>): Sabotage => ({
  functions: (functions) =>
    functions.map((spec) =>
      spec.id === "gpu-repair" ? { ...spec, handler: (context) => spec.handler({ ...context, ...change(context) } as never) } : spec,
    ),
});

const forgetful = (ports: Ports): Ports => ({ ...ports, gpus: { ...ports.gpus, noteRepair: async () => undefined } });

const evictAll = ({ event: { data }, ports: { cluster }, step }) =>
  step.run("evict its crashed GPU pods", async () => {
    for (const pod of await cluster.podsWithOwners(data.machine)) await cluster.evict(data.machine, pod);
  });

/** Sabotages of the repair of GPUs, each with a short history that shows it. */
export const gpuSabotages: readonly { does: string; invariant: string; sabotage: Sabotage; happenings: readonly Happening[] }[] = [
  {
    does: "forgets what it has tried",
    invariant: "no way to restart is tried twice for one fault of a GPU",
    sabotage: repairWith(({ ports }) => ({ ports: forgetful(ports) })),
    happenings: [happening(300, "a GPU fails", "worker-1", 600, 6)],
  },
  {
    does: "takes a fault that returns for a new one",
    invariant: "a card that fails again within a day gets no second power cycle unasked",
    sabotage: repairWith(({ ports }) => ({ ports: forgetful(ports) })),
    happenings: [300, 1800].map((at) => happening(at, "a GPU fails", "worker-1", 20, 0)),
  },
  {
    does: "evicts healthy pods with the crashed one",
    invariant: onlyCrashedPodsLeave,
    sabotage: { functions: (functions) => functions.map((spec) => (spec.id === "gpu-evict" ? { ...spec, handler: evictAll } : spec)) },
    happenings: [happening(300, "a GPU fails", "worker-1", 600, 7), happening(300, "a pod crashes with its GPU", "worker-1", 0, 1)],
  },
  {
    does: "takes a bad driver for many broken GPUs",
    invariant: "a bad driver restarts one machine at most",
    sabotage: without("gpu-storm"),
    happenings: [happening(300, "a bad driver", "worker-1")],
  },
  {
    does: "reboots as often as NVSentinel asks",
    invariant: "recoveries, repairs and NVSentinel share the budget of a machine",
    sabotage: without("budget"),
    happenings: [happening(300, "NVSentinel insists", "worker-1")],
  },
  {
    does: "believes in a repair without looking",
    invariant: "no repair is proven while a GPU is broken",
    sabotage: repairWith(({ step }) => ({
      step: { ...step, until: (name, ...rest) => (/same GPUs|soak/.test(name) ? Promise.resolve({} as never) : step.until(name, ...rest)) },
    })),
    happenings: [happening(300, "a GPU fails", "worker-1", 20, 5)],
  },
  {
    does: "repairs a lemon",
    invariant: "a GPU that fails three times is set aside",
    sabotage: repairWith(({ ports }) => ({
      ports: { ...forgetful(ports), history: { ...ports.history, now: () => Number.MAX_SAFE_INTEGER } },
    })),
    happenings: [happening(300, "a GPU keeps failing", "worker-1")],
  },
];
