import type { Load, Scheduling, Template } from "#adapters/scheduling/port.ts";
import type { Clock } from "#events";
import { createDemandKeeper } from "#functions/scaling/controllers/demands.ts";
import { planWakes } from "#functions/scaling/planner/up.ts";
import { whyPod } from "#functions/scaling/planner/why-pod.ts";
import type { Fleet, Member } from "#functions/shared/fleet/fleet.ts";
import type { Demand, PlannedWake, ScaleRecords } from "#functions/shared/records/scaling.ts";
import type { Policy } from "#functions/shared/rules/policy.ts";

/** The planner and the keeper of its causes, without runs: machines with these templates sleep, and serve as soon as the test says so. */
export function createBareFleet(templates: readonly Template[], scheduling: Pick<Scheduling, "selects">) {
  let now = 1e12;
  const demands = new Map<string, Demand>();
  const wakes = new Map<string, PlannedWake>();
  const woken: string[] = [];
  const changedAt = new Map<string, number>();
  const records: Pick<ScaleRecords, "changeDemand" | "changeWake"> = {
    async changeDemand(cause, change) {
      const next = change(demands.get(cause));
      if (next) demands.set(cause, next);
      else demands.delete(cause);
    },
    changeWake: async (machine) => void wakes.delete(machine),
  };
  const keep = createDemandKeeper(records as ScaleRecords, { mono: () => now, now: () => now } as Clock, scheduling, {
    waiting: {},
    unused: {},
    orphaned: {},
  });
  const read = (load: Load) => {
    const members = templates.map((template) => {
      const name = template.node;
      const planned = wakes.get(name);
      const member = {
        name,
        machine: { name, node: name, pool: "all", role: "worker", bmc: {} },
        scale: { by: "lightsout", minAt: () => 0, airing: "30d" },
        state: woken.includes(name) ? "serving" : planned ? "waking" : "asleep",
        entry: { asleep: !woken.includes(name) },
        learned: { template, templateAt: changedAt.get(name) },
        node: load.nodes.get(name),
        bootMs: 90_000,
        planned,
      };
      return [name, member as unknown as Member] as const;
    });
    const fleet: Fleet = {
      now,
      load,
      displaced: [],
      members: new Map(members),
      pools: new Map(),
      demands: new Map(demands),
      wakes: Object.fromEntries(wakes),
      open: new Set(wakes.keys()),
    };
    const policy = { quietUntil: () => undefined } as unknown as Policy;
    return { fleet, plan: planWakes(fleet, load, { policy, scheduling: scheduling as Scheduling }) };
  };
  const look = async (load: Load) => {
    const { fleet, plan } = read(load);
    await keep(fleet, load, plan);
    return plan.wakes;
  };
  return {
    woken: woken as readonly string[],
    /** Lets time pass, and returns the machines that begin to wake then. */
    async after(seconds: number, load: Load): Promise<string[]> {
      await look(load);
      now += seconds * 1000;
      await look(load);
      const chosen = await look(load);
      for (const { causes, machine, why } of chosen) wakes.set(machine, { causes, why, run: machine, planner: "", at: now });
      return chosen.map(({ machine }) => machine);
    },
    serves(machine: string): void {
      woken.push(machine);
      const wake = wakes.get(machine);
      if (wake) wakes.set(machine, { ...wake, servesSince: now });
    },
    templateChanges(machine: string): void {
      now += 1000;
      changedAt.set(machine, now);
    },
    why(name: string, load: Load) {
      const pod = load.pending.find((one) => one.name === `default/${name}`);
      const { fleet, plan } = read(load);
      return pod && whyPod(pod, fleet, load, plan);
    },
  };
}
