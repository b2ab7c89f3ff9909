import { stableWorkload } from "#adapters/cluster/port.ts";
import type { OutageCause, OutagePattern } from "#adapters/operator/port.ts";
import { dayMs } from "#events";
import type { MachineLog, OutageRecord } from "../../../shared/rules/outage.ts";
import { failuresToBlame } from "../../../shared/rules/workload-blame.ts";
import { eventsOf, failingTogether, machinesOf } from "./events.ts";

/** A machine with this many unexplained outages within `patternDays` is a repeat offender. */
const offenderOutages = 3;
export const patternDays = 30;

/** If at least this many machines fail at once, they are assumed to have lost power or the network together. */
const cutOffMachines = 3;
/** A version that runs on most machines is present at every crash. So it is blamed only if this share of its machines has failed. */
const minVersionShare = 0.1;
/** The causes that do not count toward patterns. Repairs have their own limits and are reported separately. */
const notCounted: readonly OutageCause[] = ["power-failure", "failed-run", "repair", "no-node", "configuration-failed"];
const hardwareFaults: readonly OutageCause[] = ["drive-failed", "part-failed"];

/** Outages with one explanation. */
export interface Pattern {
  readonly kind: OutagePattern["kind"];
  /** The machine, workload, version or signature, or the first machine of a group. */
  readonly subject: string;
  readonly machines: readonly string[];
  /** Oldest first. */
  readonly outages: readonly OutageRecord[];
}

/** The unplanned outages of the last 30 days that can be part of a pattern, oldest first. */
export function countedOutages(all: readonly OutageRecord[], logs: ReadonlyMap<string, MachineLog>, now: number): OutageRecord[] {
  const recent = all.filter(({ cause, planned, start }) => !planned && !notCounted.includes(cause) && start > now - patternDays * dayMs);
  recent.sort((a, b) => a.start - b.start);
  return recent.filter((one) => {
    const log = logs.get(one.machine);
    return log !== undefined && log.removedAt === undefined && one.start >= Math.max(log.since, log.clearedAt ?? 0);
  });
}

/** The counted outages that say something about a single machine or its software, and not about shared power or network. */
export function ownOutages(counted: readonly OutageRecord[]): OutageRecord[] {
  const cutOff = new Set(
    eventsOf(counted)
      .filter((event) => machinesOf(event).length >= cutOffMachines)
      .flat(),
  );
  // Crash evidence shows that the network was not the cause.
  return counted.filter((one) => one.evidence !== undefined || !(one.inStorm || cutOff.has(one)));
}

const versionName = (part: "os" | "kubelet", version: string): string => (part === "os" ? version : `kubelet ${version}`);

const traits: Readonly<Record<"workload" | "version" | "signature", (outage: OutageRecord) => readonly string[]>> = {
  workload: ({ suspects }) => suspects.map(stableWorkload),
  version: ({ newVersions = [], versions }) => newVersions.map((part) => versionName(part, versions[part])),
  signature: ({ evidence }) => (evidence?.signature ? [evidence.signature] : []),
};

/** The traits of one kind that outages of several machines have in common. A single simultaneous outage is not a pattern. */
export function sharedTraits(kind: keyof typeof traits, counted: readonly OutageRecord[]): Pattern[] {
  const pairs = counted
    .filter(({ cause }) => !hardwareFaults.includes(cause))
    .flatMap((outage) => [...new Set(traits[kind](outage))].map((subject) => ({ subject, outage })));
  return [...Map.groupBy(pairs, ({ subject }) => subject)].flatMap(([subject, group]) => {
    const outages = group.map(({ outage }) => outage);
    const machines = machinesOf(outages);
    return machines.length > 1 && eventsOf(outages).length > 1 ? [{ kind, subject, machines, outages }] : [];
  });
}

/**
 * Explains outages by what several machines share, and the remaining ones by their machine.
 *
 * @param sizes the number of machines of each shared workload, where it is known
 */
export function findPatterns(
  counted: readonly OutageRecord[],
  logs: ReadonlyMap<string, MachineLog>,
  sizes: ReadonlyMap<string, number>,
): Pattern[] {
  const own = ownOutages(counted);
  const byMachine = Map.groupBy(own, ({ machine }) => machine);
  // A machine that also failed before its upgrade says nothing about the new version.
  const sinceUpgrade = own.filter(({ machine, newVersions, versions }) =>
    newVersions?.every((part) => byMachine.get(machine)?.[0]?.versions[part] === versions[part]),
  );
  const versions = sharedTraits("version", sinceUpgrade);
  const running = new Map<string, number>();
  for (const log of versions.length > 0 ? logs.values() : [])
    for (const name of [log.versions.os, versionName("kubelet", log.versions.kubelet)]) running.set(name, (running.get(name) ?? 0) + 1);
  const candidates = [
    ...sharedTraits("workload", own).filter(({ machines, subject }) => machines.length >= failuresToBlame(sizes.get(subject))),
    ...versions.filter(({ machines, subject }) => machines.length >= minVersionShare * (running.get(subject) ?? 0)),
    ...sharedTraits("signature", own),
    ...failingTogether(counted).map((outages): Pattern => {
      const machines = machinesOf(outages).sort();
      return { kind: "group", subject: machines[0] ?? "", machines, outages };
    }),
  ].sort((a, b) => b.machines.length - a.machines.length);

  const explained = new Set<OutageRecord>();
  const patterns: Pattern[] = [];
  for (const candidate of candidates) {
    if (candidate.outages.every((one) => explained.has(one))) continue;
    for (const one of candidate.outages) explained.add(one);
    patterns.push(candidate);
  }
  for (const [machine, all] of byMachine) {
    const outages = all.filter((one) => !explained.has(one));
    if (outages.length >= offenderOutages) patterns.push({ kind: "machine", subject: machine, machines: [machine], outages });
  }
  return patterns;
}

/** The other workloads and new versions that all outages of a pattern share. They explain it equally well. */
export function alternativesOf({ outages, subject }: Pattern): string[] {
  const [first = [], ...others] = outages.map((one) => [...traits.workload(one), ...traits.version(one)]);
  return [...new Set(first)].filter((name) => name !== subject && others.every((names) => names.includes(name)));
}
