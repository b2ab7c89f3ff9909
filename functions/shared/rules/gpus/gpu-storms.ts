import type { Machine } from "#adapters/inventory/port.ts";
import { type GpuFault, type MachineGpus, openFaults } from "#events";
import { fleet, maxLost, type StormLimits } from "../storms.ts";
import { failuresToBlame } from "../workload-blame.ts";
import { isSerious, judgeFault } from "./gpu-verdict.ts";

/** A GPU fault or a reboot request, with the fields that the check for a mass failure needs. */
export interface Trouble extends Pick<GpuFault, "id" | "openedAt" | "driver" | "workloads"> {
  readonly machine: string;
  readonly cause: string;
}

/** The machines with GPUs, and what is known of them. */
export interface GpuFleet {
  readonly machines: readonly Machine[];
  readonly records: readonly MachineGpus[];
}

/** A bad driver reaches the machines one by one, so faults count together if they begin within this time. */
const togetherMs = 6 * 3_600_000;
/** Up to this many machines that fail under the same workload, or with the same fault one after the other, count as a coincidence. */
const maxByChance = 2;

const troubleOf = (machine: string, fault: GpuFault): Trouble => ({ ...fault, machine, cause: judgeFault(fault).cause });

/** The open faults that need a repair. */
export const seriousFaults = (record: Pick<MachineGpus, "faults"> | undefined): GpuFault[] => openFaults(record).filter(isSerious);

/** The serious faults of the machines' present boots. A machine that was restarted, perhaps with another driver, no longer counts. */
export const troublesNow = (records: readonly MachineGpus[]): Trouble[] =>
  records.flatMap((record) =>
    seriousFaults(record).flatMap((fault) => (fault.bootId === record.boot?.id ? troubleOf(record.machine, fault) : [])),
  );

/** All serious faults that are remembered. */
export const troublesEver = (records: readonly MachineGpus[]): Trouble[] =>
  records.flatMap(({ faults, machine }) => faults.filter(isSerious).map((fault) => troubleOf(machine, fault)));

const byWorkload = (troubles: readonly Trouble[]): Map<string, Trouble[]> => byTrait(troubles, ({ workloads = [] }) => workloads);

/** The workloads under which so many machines have failed that `inGpuStorms` needs their sizes. */
export const sharedWorkloads = (troubles: readonly Trouble[], limits: StormLimits): string[] =>
  [...byWorkload(troubles)].flatMap(([workload, related]) => (crowded(related, maxByChance, limits.windowMs).length > 0 ? workload : []));

/**
 * The troubles that are part of a mass failure: too many at once in the fleet, in a failure domain, with one driver or under one workload.
 */
export function inGpuStorms(
  troubles: readonly Trouble[],
  { machines, records }: GpuFleet,
  limits: StormLimits,
  workloadSizes: ReadonlyMap<string, number>,
): Trouble[] {
  if (troubles.length < 2) return [];
  const groupsOf = groupsIn(machines);
  const drivers = new Map(records.map(({ driver, machine }) => [machine, driver]));
  const members = machines.flatMap(({ name }) => groupsOf({ machine: name, driver: drivers.get(name) }));
  const sizes = Map.groupBy(members, (group) => group);
  const stormy = new Set<Trouble>();
  for (const [group, related] of byTrait(troubles, groupsOf)) {
    const size = sizes.get(group)?.length ?? machines.length;
    for (const one of crowded(related, maxLost(group, size, limits), togetherMs)) stormy.add(one);
  }
  // A job may run for weeks, so a shared workload counts only for faults that begin within the shorter `limits.windowMs`.
  for (const [workload, related] of byWorkload(troubles)) {
    const most = Math.max(maxByChance, failuresToBlame(workloadSizes.get(workload)) - 1);
    for (const one of crowded(related, most, limits.windowMs)) stormy.add(one);
  }
  return [...stormy];
}

/**
 * The faults, including ended ones, that too many machines with the same driver have had within hours. A bad driver or workload may reach
 * the machines so slowly that each GPU is repaired or taken out of service before the next one fails.
 *
 * @param since series that have ended before this time are left out
 */
export function inGpuSeries({ machines, records }: GpuFleet, limits: StormLimits, since = 0): Trouble[] {
  const recent = troublesEver(records).filter(({ openedAt }) => openedAt >= since - togetherMs);
  const sizes = Map.groupBy(records, ({ driver }) => driver);
  return [...Map.groupBy(recent, ({ cause, driver }) => `${driver} ${cause}`).values()].flatMap((related) => {
    const size = sizes.get(related[0]?.driver)?.length ?? machines.length;
    return crowded(related, Math.max(maxByChance, maxLost(fleet, size, limits)), togetherMs);
  });
}

/** Such as `60 machines have GPU faults at once (60 with driver 580.95.05, 58 with Xid 119)`. */
export function gpuStormText(stormy: readonly Trouble[], { machines }: GpuFleet): string {
  const groupsOf = groupsIn(machines);
  const count = (some: readonly Trouble[]) => new Set(some.map(({ machine }) => machine)).size;
  const shared = [...byTrait(stormy, (one) => [...groupsOf(one), ...(one.workloads ?? []), one.cause])]
    .map(([trait, related]) => ({ trait, count: count(related) }))
    .filter((one) => one.trait !== fleet && one.count > 1)
    .toSorted((a, b) => b.count - a.count)
    .slice(0, 4)
    .map((one) => `${one.count} with ${one.trait}`);
  return `${count(stormy)} machines have GPU faults at once${shared.length > 0 ? ` (${shared.join(", ")})` : ""}`;
}

function groupsIn(machines: readonly Machine[]) {
  const domains = new Map(machines.map(({ domains, name }) => [name, domains]));
  return ({ driver, machine }: { readonly machine: string; readonly driver?: string | undefined }): string[] => [
    fleet,
    ...(driver === undefined ? [] : [`driver ${driver}`]),
    ...(domains.get(machine) ?? []),
  ];
}

function byTrait(troubles: readonly Trouble[], traitsOf: (trouble: Trouble) => readonly string[]): Map<string, Trouble[]> {
  const pairs = troubles.flatMap((trouble) => traitsOf(trouble).map((trait) => ({ trait, trouble })));
  return new Map([...Map.groupBy(pairs, ({ trait }) => trait)].map(([trait, related]) => [trait, related.map(({ trouble }) => trouble)]));
}

/** The troubles in any span of `withinMs` in which more than `most` machines have one. */
function crowded(troubles: readonly Trouble[], most: number, withinMs: number): Trouble[] {
  const sorted = troubles.toSorted((a, b) => a.openedAt - b.openedAt);
  const found: Trouble[] = [];
  /** When each machine of the present span had its last trouble, the oldest first. */
  const lastAt = new Map<string, number>();
  let from = 0;
  for (const [index, { machine, openedAt }] of sorted.entries()) {
    lastAt.delete(machine);
    lastAt.set(machine, openedAt);
    for (const [other, at] of lastAt) {
      if (openedAt - at <= withinMs) break;
      lastAt.delete(other);
    }
    if (lastAt.size <= most) continue;
    found.push(...sorted.slice(from, index + 1).filter((one) => openedAt - one.openedAt <= withinMs));
    from = index + 1;
  }
  return found;
}
