import { powerCycle, powerOffRequested, upgradeRequested } from "#events";
import type { Kind } from "./happenings.ts";
import { type requestInvariants, takesAway } from "./invariants.ts";
import { answer } from "./people.ts";

const budget = "last-replica";
const orders = [powerCycle, upgradeRequested, powerOffRequested];

/** An API that says no: because it is busy, or for a disruption budget. */
export const whenRefused = {
  "the API answers 429": {
    weight: 1,
    happen({ later, send, world }, { lasts, machine, nth }) {
      const { api } = world;
      if (world.machine(machine).isReady()) send(powerCycle.type, { machine });
      later(nth % 32, () => {
        if (!api.reachable) return;
        Object.assign(api, { reachable: false, isBusy: true });
        later(Math.min(lasts, 600), () => void Object.assign(api, { reachable: true, isBusy: false }));
      });
    },
    tell: ({ machine, nth }) => `${machine} is power-cycled, and after ${nth % 32} s the cluster's API answers every request with 429`,
  },
  "a budget keeps a last replica": {
    weight: 1,
    happen(scene, { machine, nth }) {
      const box = scene.world.machine(machine);
      if (box.facts.role !== "worker" || box.facts.pool === "gpu" || !box.isReady()) return;
      const pods = [
        { name: "instance-manager", owner: "InstanceManager/instance-manager", ofMachine: true, blockedBy: budget },
        { name: "scratch", irreplaceable: "unmanaged" as const },
      ];
      box.pods.push(...pods);
      const order = orders[nth % orders.length] ?? powerCycle;
      scene.send(order.type, { machine, ...(order === upgradeRequested && { version: "v1.14.0" }) });
      const decide = async () => {
        const run = (await scene.unfinished()).find(({ key, status }) => key === machine && status === "asking");
        if (run) await answer(scene, run, nth % 2 === 0 || !run.reason.includes(budget));
      };
      for (const minute of [12, 13, 14]) scene.later(minute * 60, decide);
      scene.later(20 * 60, () => void Object.assign(box, { pods: box.pods.filter((one) => !pods.some((pod) => pod === one)) }));
    },
    tell: ({ machine, nth }) =>
      `if ${machine} serves: it has a last replica and a bare pod, and is to go down. Somebody agrees to ${nth % 2 ? "all but the budget" : "all"}`,
  },
} satisfies Record<string, Kind>;

export const budgetInvariants: typeof requestInvariants = {
  "a drain ends against a budget only after a yes that names it"({ function: name, machine, run, served, verb }, { observed, world }) {
    const { hard, yes = [] } = observed.runs.get(run) ?? {};
    const isOrderly = served && !hard && ["power-cycle", "power-off", "upgrade"].includes(name);
    const isKept = world.machine(machine).pods.some(({ blockedBy }) => blockedBy === budget);
    if (!isOrderly || !isKept || !takesAway.has(verb) || yes.some((question) => question.includes(budget))) return undefined;
    return `${verb} reaches ${machine}, and nobody has agreed to break its budget`;
  },
};
