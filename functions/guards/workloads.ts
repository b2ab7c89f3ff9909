import type { PodView } from "#adapters/cluster/port.ts";
import type { Inventory } from "#adapters/inventory/port.ts";
import { type ActIntent, type Guard, type Incident, isGpuRepair } from "#events";
import { byOperator, disrupts, takesDown } from "../rules/acts.ts";
import { allow, ask, refuse } from "../rules/verdict.ts";

type Loss = Pick<Incident, "machine" | "openedAt" | "workloads" | "suspects">;

/** Two losses within this time may have the same cause. */
export const repeatMs = 86_400_000;

/** Never interrupts a machine that runs Lightsout or its event store, unless a person confirms the machine's name in the request. */
export function selfProtectionGuard(inventory: Inventory): Guard {
  const concerns = (intent: ActIntent) => inventory.machine(intent.machine).carriesLightsout && disrupts(intent);
  return {
    name: "self-protection",
    concerns,
    async check(intent) {
      if (!concerns(intent)) return allow("it does not interrupt Lightsout");
      const { confirm } = intent.event.data as { confirm?: string };
      if (confirm === intent.machine && byOperator(intent) !== undefined)
        return allow("the operator has confirmed its name, although it runs Lightsout");
      return refuse(`it runs Lightsout or its event store. To do it anyway: --confirm ${intent.machine}`);
    },
  };
}

/** A person decides about pets: machines that are declared to be pets, and machines that run pet pods. */
export function petGuard(options: { inventory: Inventory; pods: (machine: string) => Promise<readonly PodView[]> }): Guard {
  return {
    name: "pet",
    concerns: disrupts,
    async check(intent) {
      if (!disrupts(intent)) return allow("no disruption");
      const { machine } = intent;
      const declared = options.inventory.machine(machine).pet ? [`${machine} is declared a pet`] : [];
      // The run drains the machine first, and asks about the pods that it cannot move. Others may start until the machine goes down.
      if (byOperator(intent) !== undefined && !takesDown(intent))
        return declared[0] === undefined ? allow("a person asked for it") : ask(declared[0]);
      const pods = (await options.pods(machine)).filter((pod) => pod.irreplaceable === "pet");
      const names = pods.map((pod) => `${pod.namespace}/${pod.name}`).toSorted();
      const running = names.length === 0 ? [] : [`Pets run on ${machine}: ${names.join(", ")}`];
      const reasons = [...declared, ...running];
      return reasons.length === 0 ? allow("no pets on it") : { ...ask(reasons.join(". ")), about: [...declared, ...names] };
    },
  };
}

/**
 * Asks a person if the same workload ran on two machines that were lost within a day, because it may be the cause. Only a workload that
 * could take a machine down counts: it uses GPUs, has access to the host, is pinned to both machines by name, or is a single pod that moved
 * from one machine to the other. A workload with many replicas runs everywhere and proves nothing.
 */
export function repeatGuard(options: {
  incidents: () => Promise<readonly Loss[]>;
  replicas: (workloads: readonly string[]) => Promise<ReadonlyMap<string, number>>;
  now: () => number;
}): Guard {
  const nothingShared = allow("no workload in common with another lost machine");
  const concerns = (intent: ActIntent) => intent.function.recovery && intent.first && !isGpuRepair(intent.event.type);
  /** A list asks about every machine with the same incidents, so they are indexed once. */
  const indexes = new WeakMap<readonly Loss[], ReadonlyMap<string, Loss>>();
  const incidentOf = (machine: string, all: readonly Loss[]) => {
    if (!indexes.has(all)) indexes.set(all, new Map(all.map((one) => [one.machine, one])));
    return indexes.get(all)?.get(machine);
  };
  return {
    name: "repeat",
    concerns,
    async check(intent) {
      if (!concerns(intent)) return allow("not a first act of recovery");
      const all = await options.incidents();
      const since = options.now() - repeatMs;
      const mine = incidentOf(intent.machine, all);
      if (!mine || mine.openedAt <= since) return nothingShared;
      const recent = all.filter(({ openedAt }) => openedAt > since);
      const on = (other: (typeof recent)[number], which: "workloads" | "suspects") =>
        other === mine ? [] : (mine[which] ?? []).filter((workload) => other[which]?.includes(workload));
      const asked = (shared: readonly string[], { machine }: (typeof recent)[number]) =>
        ask(`${shared.join(", ")} also ran on ${machine}, which was lost less than a day ago: it may be the cause`);
      for (const other of recent) {
        const shared = on(other, "suspects");
        if (shared.length > 0) return asked(shared, other);
      }
      const common = new Set(recent.flatMap((other) => on(other, "workloads")));
      if (common.size === 0) return nothingShared;
      const replicas = await options.replicas([...common]);
      for (const other of recent) {
        const alone = on(other, "workloads").filter((workload) => replicas.get(workload) === 1);
        if (alone.length > 0) return asked(alone, other);
      }
      return allow("nothing in common with another lost machine that could be the cause");
    },
  };
}
