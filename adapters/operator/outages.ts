import type { DiagnosisCode } from "./diagnosis.ts";

/** The causes that only the outage log knows. */
export const logCauses = ["restarted", "power-failure", "repair", "failed-run", "run", "maintenance", "announced"] as const;

/** Why a machine was down. */
export type OutageCause = DiagnosisCode | (typeof logCauses)[number];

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

interface CausedOutage {
  readonly cause: OutageCause;
  readonly causedBy?: { readonly function: string } | undefined;
}

/** The cause of an outage in a few words. It never quotes the machine. */
export const outageCauseText = ({ cause, causedBy }: CausedOutage): string =>
  cause === "run" && causedBy ? causedBy.function : (causeTexts[cause] ?? cause.replaceAll("-", " "));

/** Times are milliseconds since the epoch. `limit` shortens the lists, and changes no sum. */
export interface ReportQuery {
  readonly since: number;
  readonly until?: number | undefined;
  readonly pool?: string | undefined;
  readonly machine?: string | undefined;
  readonly limit?: number | undefined;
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
