import type { Picture } from "#adapters/cluster/port.ts";
import type { Round, RuntimeContext } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { nodesSeen } from "../../shared/fleet/nodes-seen.ts";
import { readFacts } from "../../shared/fleet/read-facts.ts";
import type { MachineFacts } from "../../shared/fleet/status.ts";
import { machineLogKey, machineLogs, outageKey, outageRecords } from "../../shared/records/outages.ts";
import { cordonExplainsMs, isMerelyCordoned, outForRepairOf, takesItsPods } from "../../shared/rules/out-for-repair.ts";
import type { MachineLog, OutageRecord, RepairKind } from "../../shared/rules/outage.ts";
import { offKindOf, withRepair } from "./rules/machine-log.ts";

const atOnce = 8;

/** Logs the periods in which machines are out for repair and cannot take their pods. */
export interface RepairLog {
  /** Returns whether a Node has stopped or started taking its pods. */
  see(picture: Picture): boolean;
  /** Checks this machine in each round, until it takes its pods. */
  follow(machine: string): void;
  record(round: Round): Promise<void>;
}

function repairKindOf(facts: MachineFacts): RepairKind | undefined {
  const reason = outForRepairOf(facts)?.reason;
  if (!reason || takesItsPods(facts.node) || offKindOf(facts.entry) === "asleep") return undefined;
  return reason === "quarantine" || reason === "gpu" ? "unplanned" : "planned";
}

function outlastsCordon({ cause, end, planned, start }: OutageRecord, facts: MachineFacts): boolean {
  const out = outForRepairOf(facts);
  const isExcused = planned && cause === "maintenance" && end === undefined;
  return isExcused && out !== undefined && isMerelyCordoned(out) && facts.now - start >= cordonExplainsMs;
}

export function createRepairLog(runtime: RuntimeContext, ports: Ports): RepairLog {
  const { picture, store } = runtime;
  const { cluster, inventory } = ports;
  const followed = new Set<string>();

  /** The writes that the log of a machine needs. Most rounds need none. */
  function changesFor(facts: MachineFacts, stored: ReadonlyMap<string, { readonly value: unknown }>): (() => Promise<unknown>)[] {
    const { machine, now } = facts;
    const key = machineLogKey(machine.name);
    const log = stored.get(key)?.value as MachineLog | undefined;
    if (!log) return [];
    const changes: (() => Promise<unknown>)[] = [];
    const kind = repairKindOf(facts);
    if (kind !== log.repair?.kind) changes.push(() => machineLogs(store).change(key, (known) => known && withRepair(known, kind, now)));
    const outage = stored.get(outageKey({ machine: machine.name, number: log.next }))?.value as OutageRecord | undefined;
    const asUnplanned = (known: OutageRecord | undefined): OutageRecord | undefined =>
      known && outlastsCordon(known, facts) ? { ...known, planned: false, failedAt: now } : undefined;
    if (outage && asUnplanned(outage)) changes.push(() => outageRecords(store).change(outageKey(outage), asUnplanned));
    return changes;
  }

  return {
    see({ changed }: Picture): boolean {
      const turned = changed.filter((node) => node.machine !== undefined && takesItsPods(node) === followed.has(node.machine));
      for (const node of turned) if (node.machine !== undefined && !takesItsPods(node)) followed.add(node.machine);
      return turned.length > 0;
    },
    follow: (machine) => void followed.add(machine),
    async record({ each }: Round): Promise<void> {
      const nodes = followed.size > 0 ? nodesSeen(cluster) : undefined;
      if (!nodes) return;
      const [factsOf, stored] = await Promise.all([readFacts({ runtime, ports }, { nodes }), picture.records<unknown>("outages")]);
      const due = [...followed].flatMap((machine) => {
        const changes = inventory.has(machine) ? changesFor(factsOf(inventory.machine(machine)), stored) : [];
        if (changes.length === 0 && takesItsPods(nodesSeen(cluster)?.get(machine))) followed.delete(machine);
        return changes;
      });
      await each(due, atOnce, (change) => change());
    },
  };
}
