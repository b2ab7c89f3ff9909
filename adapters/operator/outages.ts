import type { DiagnosisCode } from "./diagnosis.ts";

/** The causes that only the outage log knows. */
export const logCauses = ["restarted", "power-failure", "repair", "failed-run", "run", "maintenance", "announced"] as const;

/** Why a machine was down. */
export type OutageCause = DiagnosisCode | (typeof logCauses)[number];

/** What a crash has left behind. `line` and `signature` quote the kernel, so they never go to chat. */
export interface CrashEvidence {
  readonly source: string;
  readonly line: string;
  /** The same for crashes of the same kind, on any machine. */
  readonly signature: string;
}

/** Who ended an outage. `itself` includes manual work that Lightsout cannot see. */
export interface OutageEnder {
  readonly kind: "lightsout" | "person" | "itself";
  /** The person who requested or approved the run. */
  readonly name?: string | undefined;
  readonly run?: string | undefined;
}

/** The software of a machine, as its Node reports it. */
export interface NodeVersions {
  readonly os: string;
  readonly kubelet: string;
}

const causeTexts: Readonly<Partial<Record<OutageCause, string>>> = {
  silent: "stopped responding",
  restarted: "unexpected restart",
  off: "found powered off",
  "not-ready": "Node not Ready",
  "no-node": "Node deleted",
  "runtime-down": "container runtime down",
  "failed-run": "did not return from planned work",
  maintenance: "external maintenance",
  announced: "external shutdown or reboot",
};

/** The cause of an outage in a few words. It never quotes the machine. */
export const outageCauseText = ({ cause, causedBy }: Pick<OutageRow, "cause" | "causedBy">): string =>
  cause === "run" && causedBy ? causedBy.function : (causeTexts[cause] ?? cause.replaceAll("-", " "));

/** One outage. Times are ISO 8601. */
export interface OutageRow {
  readonly machine: string;
  readonly start: string;
  readonly podsFreedAt?: string | undefined;
  readonly end?: string | undefined;
  /** Absent if its start or its end was not observed. */
  readonly durationMs?: number | undefined;
  readonly waitingMs: number;
  readonly planned: boolean;
  readonly cause: OutageCause;
  readonly summary: string;
  readonly causedBy?: { readonly run: string; readonly function: string } | undefined;
  readonly endedBy?: OutageEnder | undefined;
  /** It ended because the machine was powered off or removed. */
  readonly abandoned?: true | undefined;
  readonly versions: NodeVersions;
  readonly workloads: readonly string[];
  readonly evidence?: CrashEvidence | undefined;
}

/** The median and the maximum of `count` durations. */
export interface DurationSummary {
  readonly count: number;
  readonly medianMs: number;
  readonly maxMs: number;
}

/** The figures of a machine, or the sums of several. */
export interface Availability {
  /** `upMs / (upMs + unplannedMs)`; absent if both are 0. */
  readonly availability?: number | undefined;
  readonly upMs: number;
  readonly unplannedMs: number;
  readonly plannedMs: number;
  readonly asleepMs: number;
  readonly offMs: number;
  readonly unknownMs: number;
  /** How long unplanned outages waited for a person. */
  readonly waitingMs: number;
  readonly unplannedOutages: number;
  readonly plannedOutages: number;
  readonly endedWithoutPerson: number;
  readonly timeToRecover?: DurationSummary | undefined;
  readonly timeToFreePods?: DurationSummary | undefined;
  readonly savedKWh?: number | undefined;
}

/** A repeat offender, or a cause that the outages of several machines share. */
export interface OutagePattern {
  readonly kind: "machine" | "workload" | "version" | "signature" | "group";
  readonly subject: string;
  readonly machines: readonly string[];
  readonly outages: number;
  readonly summary: string;
}

/** A period in which a machine was not up. */
export interface TimelineSegment {
  readonly state: "unplanned" | "planned" | "asleep" | "off" | "unknown";
  readonly from: string;
  readonly to: string;
}

/** Times are milliseconds since the epoch. `limit` shortens the lists, and changes no sum. */
export interface ReportQuery {
  readonly since: number;
  readonly until?: number | undefined;
  readonly pool?: string | undefined;
  readonly machine?: string | undefined;
  readonly limit?: number | undefined;
}

/** Availability and outages in a period. */
export interface OutageReport {
  readonly since: string;
  readonly until: string;
  readonly total: Availability & { readonly machines: number };
  readonly savedMoney?: number | undefined;
  readonly unobserved: readonly { readonly from: string; readonly to: string }[];
  readonly pools: readonly (Availability & { readonly pool: string; readonly machines: number })[];
  /** The most unplanned downtime first. */
  readonly machines: readonly (Availability & { readonly machine: string; readonly pool: string })[];
  readonly causes: readonly {
    readonly cause: OutageCause;
    readonly signature?: string | undefined;
    readonly summary: string;
    readonly outages: number;
    readonly machines: number;
    readonly downMs: number;
  }[];
  /** Of the last 30 days, whatever the period. */
  readonly patterns: readonly OutagePattern[];
  /** For the first 50 of `machines`. */
  readonly timeline: readonly { readonly machine: string; readonly segments: readonly TimelineSegment[] }[];
  /** Newest first. */
  readonly outages: readonly OutageRow[];
}

/** The upper bounds of the histograms' buckets. */
export const outageBucketSeconds = [30, 60, 120, 180, 300, 600, 900, 1800, 3600, 14_400, 86_400, Number.POSITIVE_INFINITY] as const;

/** One duration of a pool's unplanned outages. `counts` are cumulative. */
export interface OutageHistogram {
  readonly of: "duration" | "pods_freed" | "waiting";
  readonly pool: string;
  readonly sumSeconds: number;
  readonly counts: readonly number[];
}
