// The records of the outage log. Times are milliseconds since the epoch.

import type { CrashEvidence, NodeVersions, OutageCause, OutageEnder } from "#adapters/operator/port.ts";
import { type Downtime, dayMs } from "#events";

/** How long an outage is kept after its end. */
export const retentionMs = 90 * dayMs;

/** A period of time. */
export type Span = readonly [from: number, to: number];

/** An outage lasts from a machine's last sign of life until its Node is Ready and Lightsout has removed its own cordon. */
export interface OutageRecord {
  readonly machine: string;
  /** Counts the outages of the machine, from 1. */
  readonly number: number;
  readonly start: number;
  readonly podsFreedAt?: number | undefined;
  /** Absent while the outage is open. */
  readonly end?: number | undefined;
  readonly planned: boolean;
  /** Set if the outage began as planned work: the time since which it counts as unplanned. */
  readonly failedAt?: number | undefined;
  readonly cause: OutageCause;
  /** The run that took the machine down. */
  readonly causedBy?: { readonly run: string; readonly function: string } | undefined;
  readonly endedBy?: OutageEnder | undefined;
  /** The machine did not return: it was powered off, or removed from the inventory. */
  readonly isAbandoned?: true | undefined;
  /** The start or the end of the outage was not observed, so its length is unknown. */
  readonly isPartial?: true | undefined;
  readonly inStorm?: true | undefined;
  /** The boot in which the machine went down, and the boot in which it returned. */
  readonly bootId: string;
  readonly endBootId?: string | undefined;
  readonly versions: NodeVersions;
  /** The versions that the machine had run for less than a week. */
  readonly newVersions?: readonly (keyof NodeVersions)[] | undefined;
  /** `namespace/Kind/name`. Suspects use GPUs, have access to the host, or are pinned to the machine. */
  readonly workloads: readonly string[];
  readonly suspects: readonly string[];
  readonly downtimes?: readonly Downtime[] | undefined;
  /** The finished waits for an operator. `waitingSince` is the start of the current wait. */
  readonly waits?: readonly Span[] | undefined;
  readonly waitingSince?: number | undefined;
  readonly evidence?: CrashEvidence | undefined;
}

/** Why a machine is not meant to be in service. */
export type OffKind = "asleep" | "off";

/** A tuple, because a machine may sleep hundreds of times in 90 days. */
export type OffPeriod = readonly [from: number, to: number, kind: OffKind, savedWh: number | null];

/** A repair is unplanned after a quarantine or a GPU fault, and planned under a hold or a cordon. */
export type RepairKind = "planned" | "unplanned";

/** A period in which a machine was out for repair, and could not take its pods. It may overlap outages and off periods. */
export type RepairPeriod = readonly [from: number, to: number, kind: RepairKind];

/** What the outage log stores about a machine besides its outages. */
export interface MachineLog {
  readonly machine: string;
  readonly pool: string;
  /** The start of the machine's history. Nothing is known about the time before. */
  readonly since: number;
  readonly removedAt?: number | undefined;
  /** The number of the machine's open outage, or else of its next outage. So two instances that see the same outage write the same key. */
  readonly next: number;
  /** The end of its last outage or off period. */
  readonly lastEnd: number;
  readonly bootId: string;
  readonly versions: NodeVersions;
  readonly upgradedAt?: Partial<Record<keyof NodeVersions, number>> | undefined;
  readonly off?: { readonly since: number; readonly kind: OffKind } | undefined;
  readonly offPeriods?: readonly OffPeriod[] | undefined;
  readonly repair?: { readonly since: number; readonly kind: RepairKind } | undefined;
  readonly repairPeriods?: readonly RepairPeriod[] | undefined;
  /** When an operator last cleared the machine's outages. Earlier outages do not count toward patterns. */
  readonly clearedAt?: number | undefined;
}

/** When Lightsout watched the cluster: from `since` to `until`, except in the gaps. */
export interface Coverage {
  readonly since: number;
  readonly until: number;
  readonly gaps: readonly Span[];
}
