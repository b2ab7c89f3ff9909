import type { NodeView } from "#adapters/cluster/port.ts";
import type { NodeVersions } from "#adapters/operator/port.ts";
import { dayMs, isAsleep, type LedgerEntry } from "#events";
import {
  type MachineLog,
  type OffKind,
  type OffPeriod,
  type RepairKind,
  type RepairPeriod,
  retentionMs,
} from "../../../shared/rules/outage.ts";

/** Limits for one machine. Beyond them, its oldest history is deleted and becomes unknown time. */
export const maxOutages = 1000;
const maxOffPeriods = 2000;
const maxRepairPeriods = 1000;

const newVersionMs = 7 * dayMs;
const parts = ["os", "kubelet"] as const;

/**
 * Why a machine is not expected to be in service, if that is so. The boot that follows belongs to the same off period. A shutdown on
 * battery and a failed wake are outages, not off periods.
 */
export function offKindOf(entry: LedgerEntry): OffKind | undefined {
  if (entry.shed) return undefined;
  if (isAsleep(entry)) return entry.quarantine ? undefined : "asleep";
  return entry.want === "off" || (entry.before?.want === "off" && !entry.before.shed) ? "off" : undefined;
}

/** Records the boot and the versions that a Node reports. */
export function withNode(log: MachineLog, node: NodeView | undefined, at: number): MachineLog {
  if (!node?.bootID) return log;
  const versions = { os: node.osImage.slice(0, 100), kubelet: node.kubeletVersion.slice(0, 100) };
  const upgraded = parts.filter((part) => log.versions[part] !== "" && log.versions[part] !== versions[part]);
  const upgradedAt =
    upgraded.length > 0 ? { ...log.upgradedAt, ...Object.fromEntries(upgraded.map((part) => [part, at])) } : log.upgradedAt;
  return { ...log, bootId: node.bootID, versions, upgradedAt };
}

/** The parts that were upgraded in the week before `at`. */
export const newVersionsAt = ({ upgradedAt }: MachineLog, at: number): (keyof NodeVersions)[] =>
  parts.filter((part) => at - (upgradedAt?.[part] ?? Number.NEGATIVE_INFINITY) < newVersionMs);

/** The machine's repair periods, with the current one ending at `now`. */
export const repairPeriodsOf = ({ repair, repairPeriods = [] }: MachineLog, now: number): readonly RepairPeriod[] =>
  repair ? [...repairPeriods, [repair.since, Math.max(repair.since, now), repair.kind]] : repairPeriods;

/** Ends the machine's current repair period, and starts one of this kind. */
export function withRepair(log: MachineLog, kind: RepairKind | undefined, at: number): MachineLog {
  if (kind === log.repair?.kind) return log;
  const all = repairPeriodsOf(log, at).filter(([, to]) => to > at - retentionMs);
  const since = Math.max(log.since, all.at(-maxRepairPeriods - 1)?.[1] ?? 0);
  return { ...log, since, repair: kind && { since: at, kind }, repairPeriods: all.slice(-maxRepairPeriods) };
}

/** Ends the machine's current off period. */
export function withOffEnded({ off, ...log }: MachineLog, at: number, savedWh: number | undefined): MachineLog {
  if (!off) return log;
  const period: OffPeriod = [off.since, Math.max(off.since, at), off.kind, savedWh === undefined ? null : Math.round(savedWh * 10) / 10];
  const all = [...(log.offPeriods ?? []).filter(([, to]) => to > at - retentionMs), period];
  const since = Math.max(log.since, all.at(-maxOffPeriods - 1)?.[1] ?? 0);
  return { ...log, since, lastEnd: at, offPeriods: all.slice(-maxOffPeriods) };
}
