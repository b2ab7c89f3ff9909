import type { NodeView } from "#adapters/cluster/port.ts";
import {
  createRuns,
  isPlaceholderUuid,
  isSameJson,
  lastDisruption,
  type RunSummary,
  type RuntimeContext,
  readJournal,
  uuidByteOrders,
} from "#events";
import type { MachineFacts } from "../../../shared/fleet/status.ts";
import { healthRecord } from "../../../shared/records/diagnosis.ts";
import type { HealthRecord } from "../../../shared/rules/diagnosis/facts.ts";
import { isWorthKeeping } from "../../../shared/rules/diagnosis/history.ts";

export type Change = (record: HealthRecord) => HealthRecord;

/** Whether an operator is probably working on the machine: it is on hold, or somebody other than Lightsout has cordoned its Node. */
export const isAttended = ({ hold, node }: MachineFacts): boolean =>
  hold !== undefined || (node?.unschedulable === true && node.cordonedBy === undefined);

/** How long after an action of a run a new boot is still attributed to that action. */
const explainsMs = 6 * 3_600_000;

/**
 * Keeps the machines' health records in the store. A change may be applied twice, for example when two Lightsout instances both lead for a
 * moment. The boot ids of machines without a record stay in memory, so that a healthy fleet causes no writes.
 */
export function createNotes({ clock, store }: Pick<RuntimeContext, "clock" | "store">) {
  const runs = createRuns(store);
  const boots = new Map<string, HealthRecord["boots"]>();
  const blank = (machine: string): HealthRecord => {
    const known = boots.get(machine);
    return known ? { machine, boots: known } : { machine };
  };
  /** Returns the value for `Records.change`: the new record, `null` to delete the stored record, or `undefined` to write nothing. */
  const next = (machine: string, stored: HealthRecord | undefined, change: Change) => {
    const record = change(stored ?? blank(machine));
    if (isWorthKeeping(record, clock.now())) return stored && isSameJson(stored, record) ? undefined : record;
    boots.set(machine, record.boots);
    return stored ? null : undefined;
  };
  return {
    of: ({ health, machine }: MachineFacts): HealthRecord => health ?? blank(machine.name),
    /** Applies a change, but accesses the store only if the change would alter the record in the fleet picture. */
    async change({ health, machine: { name } }: MachineFacts, change: Change): Promise<void> {
      if (next(name, health, change) !== undefined) await healthRecord.change(store, name, (stored) => next(name, stored, change));
    },
    /** Applies a change to the stored record, which may be newer than the fleet picture. */
    async changeStored(machine: string, change: Change): Promise<void> {
      await healthRecord.change(store, machine, (stored) => next(machine, stored, change));
    },
    remove: (machine: string) => healthRecord.change(store, machine, () => null),
    /** Whether the run has changed anything yet. Only then can it explain an outage. */
    async hasActed({ obligations, subject }: RunSummary): Promise<boolean> {
      return obligations.length > 0 || (await readJournal(store, subject)).entries.some(({ is }) => is === "intent");
    },
    /** Whether this is a new boot that no operator and no run has caused. */
    async isUnasked(facts: MachineFacts, bootId: string): Promise<boolean> {
      const known = (facts.health ?? blank(facts.machine.name)).boots;
      if (!known || known.ids.includes(bootId) || isAttended(facts)) return false;
      const since = Math.max(known.at, facts.now - explainsMs);
      for (const { subject } of await runs.since(since, facts.machine.name)) {
        const { entries } = await readJournal(store, subject);
        if (lastDisruption(entries.filter(({ at }) => at >= since))) return false;
      }
      return true;
    },
  };
}

export type Notes = ReturnType<typeof createNotes>;

/**
 * Returns a function that finds a machine's twin while the machine's own Node is not Ready. A twin is a Ready Node that has the machine's
 * uuid but belongs to no machine in the inventory.
 */
export function twinFinder(nodes: readonly NodeView[]): (facts: MachineFacts) => string | undefined {
  const strangers = Map.groupBy(
    nodes.filter(({ machine, ready, systemUUID }) => machine === undefined && ready === "true" && systemUUID !== ""),
    ({ systemUUID }) => systemUUID,
  );
  return ({ machine, node }) => {
    const uuid = node?.systemUUID || machine.uuid;
    if (strangers.size === 0 || node?.ready === "true" || !uuid || isPlaceholderUuid(uuid)) return undefined;
    const [twin, ...more] = uuidByteOrders(uuid).flatMap((order) => strangers.get(order) ?? []);
    // Cheap mainboards can all have the same uuid, so several matches prove nothing.
    return more.length === 0 ? twin?.name : undefined;
  };
}
