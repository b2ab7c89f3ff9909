import type { AttentionEntry, ControllerHealth, RunSummary } from "#events";
import type { Diagnosis } from "./diagnosis.ts";
import type { HardwareRow } from "./hardware.ts";
import type { OutageHistogram } from "./outages.ts";
import type { Saving, UpsRow } from "./schema/capacity.ts";
import type { GpuRow } from "./schema/gpus.ts";
import type { Readiness } from "./schema/readiness.ts";

// What is unknown is absent, never 0.

/** `off`: a person or a battery wants it off. `unknown`: it should be on, and the cluster does not answer. */
export const machineStates = ["ready", "not-ready", "lost", "asleep", "waking", "off", "unknown"] as const;

/** What was last seen of a machine. */
export interface MachineFigures {
  readonly machine: string;
  readonly pool: string;
  readonly state: (typeof machineStates)[number];
  readonly quarantined: boolean;
  readonly readiness?: Readiness | undefined;
  /** Only one that lasts. */
  readonly diagnosis?: Diagnosis | undefined;
  readonly isOn?: boolean | undefined;
  readonly bmcUp?: boolean | undefined;
  readonly watts?: number | undefined;
  readonly hardware?: HardwareRow | undefined;
  /** While it wakes: when it will have taken twice its usual boot time, in milliseconds since the epoch. */
  readonly wakeDue?: number | undefined;
}

/** What all workers of a site report alike. */
export interface FleetFigures {
  readonly machines: readonly MachineFigures[];
  /** Those that have not finished. */
  readonly runs: readonly RunSummary[];
  /** Urgent entries first. */
  readonly attention: readonly AttentionEntry[];
  readonly frozen: boolean;
  readonly holds: number;
  /** All BMCs were read since then, ISO 8601. */
  readonly readAt?: string | undefined;
  readonly watts: { readonly [Key in "now" | "limit" | "price"]?: number | undefined };
  readonly saved?: Saving | undefined;
  readonly ups: readonly UpsRow[];
  readonly gpus: readonly GpuRow[];
}

/** What this process has done since its start. */
export interface Counts {
  readonly runs: readonly { readonly function: string; readonly status: string; readonly count: number }[];
  readonly acts: readonly { readonly verb: string; readonly count: number }[];
}

/** The values behind the metrics. */
export interface Figures {
  readonly clusterUp?: boolean | undefined;
  /** Whether the newest `lightsout.yaml` is in force. */
  readonly upToDate: boolean;
  readonly controllers?: readonly Pick<ControllerHealth, "lastSuccessAt" | "name" | "state">[];
  readonly outages?: readonly OutageHistogram[];
  readonly counts?: Counts | undefined;
  /** Absent while the store does not work. */
  readonly fleet?: FleetFigures | undefined;
}
