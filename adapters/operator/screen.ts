import type { AttentionEntry, Hold, ManualFence, Obligation, RunStatus, RunSummary, Suggestion, Trust, Verdict } from "#events";
import type { ReadinessState } from "./readiness.ts";
import type { CapacityView } from "./schema/capacity.ts";
import type { GpuRow } from "./schema/gpus.ts";
import type { MachineVersions, OutForRepair } from "./schema/machine.ts";
import type { Queued, RolloutTable } from "./schema/rollout.ts";

// Times that are numbers are milliseconds since the epoch, by the server's clock. What is unknown is absent, never 0.

/** What the dashboard shows. No call asks a machine or its BMC. */
export interface ScreenApi {
  now(): number;
  /** The same object while nothing is known to have changed. Rejects if the store cannot be read. */
  board(): Promise<Board>;
  /** Throws LO_UNKNOWN_MACHINE. */
  machine(name: string): Promise<MachineDetails>;
  /** Throws LO_UNKNOWN_RUN. */
  run(id: string): Promise<RunDetails>;
  /** Finished runs, the newest first, whose id, function, machine or result contains every word. Looks at the last 2,000. */
  findRuns(words: string): Promise<readonly RunLine[]>;
}

/** What every open page knows. */
export interface Board {
  readonly site: string;
  /** Why a part does not work. */
  readonly troubles: { readonly [Part in "store" | "cluster"]?: string | undefined };
  readonly frozen: { readonly reason: string; readonly by: string; readonly since: string } | null;
  readonly machines: readonly Tile[];
  /** The first few machines that are down. Those that need an operator come first. */
  readonly down: readonly DownCard[];
  /** What most lost machines share. */
  readonly common: readonly { readonly what: string; readonly lost: number; readonly of: number }[];
  /** The runs that have not ended, then the newest others. */
  readonly runs: readonly RunLine[];
  /** Those about lost machines first, then the oldest. */
  readonly questions: readonly QuestionCard[];
  /** Without the entries of questions. */
  readonly attention: readonly AttentionEntry[];
  readonly holds: readonly Hold[];
  readonly next: readonly Upcoming[];
  /** Its lists are truncated; what changes soonest comes first. */
  readonly capacity: Omit<CapacityView, "now">;
  readonly pending: readonly PendingWork[];
  readonly history: SiteHistory;
  /** Phrases such as "a recovery", by the id of a built-in function or by the type of its request without `-requested`. */
  readonly operations: Readonly<Record<string, string>>;
}

/** `off`: no, and that is fine. `bad`: no, and it should be. `work`: changing. */
export type Lamp = "on" | "off" | "bad" | "work" | "unknown";

/** A machine as it was last seen. `id` is its name. */
export interface Tile {
  readonly id: string;
  readonly pool: string;
  readonly rack?: string | undefined;
  readonly model?: string | undefined;
  /** What its Node reports, if that is not Talos. */
  readonly system?: string | undefined;
  readonly versions: MachineVersions;
  readonly queued?: Queued | undefined;
  readonly state: "ask" | "lost" | "fault" | "work" | "held" | "unknown" | "off" | "asleep" | "ready";
  /** The state in a few words, and its reason. */
  readonly says: string;
  readonly why?: string | undefined;
  readonly since?: number | undefined;
  readonly lamps: readonly [bmc: Lamp, powered: Lamp, ready: Lamp, inUse: Lamp];
  /** Kubernetes counts GPUs. It does not say which of them is missing or in use. */
  readonly gpus?: { readonly of: number; readonly missing: number; readonly used?: number | undefined } | undefined;
  readonly pods?: number | undefined;
  readonly watts?: number | undefined;
  readonly bootMs?: number | undefined;
  readonly run?: string | undefined;
  readonly lost?: true | undefined;
  readonly outForRepair?: (OutForRepair & { readonly serving: boolean }) | undefined;
  /** It should serve and does not, and neither a hold nor repair work explains that. */
  readonly down?: true | undefined;
  /** What is wrong with a machine that is held. */
  readonly trouble?: string | undefined;
  /** It has a BMC, and has never passed a drill. */
  readonly undrilled?: true | undefined;
  /** The trust level in force. */
  readonly trust: Trust;
  /** Its trust is set to `auto`, but is `ask` until it passes a drill. */
  readonly trustLowered?: true | undefined;
  readonly readiness?: ReadinessState | undefined;
  /** Its Node is Ready, and it would not be recovered automatically, for whatever reason. */
  readonly servesUnprotected?: true | undefined;
  /** A failure or a missing reading keeps it from being recovered automatically. */
  readonly unprotected?: true | undefined;
}

/** A machine that is down. */
export interface DownCard {
  readonly machine: string;
  readonly since?: number | undefined;
  /** The first stuck pods as `namespace/name`, and the number of all. Absent while they cannot be listed. */
  readonly pods?: { readonly names: readonly string[]; readonly total: number } | undefined;
  /** The id of the problem that is about this outage alone. */
  readonly problem?: string | undefined;
  /** The end of its grace period, while Lightsout waits for that. */
  readonly graceEndsAt?: number | undefined;
  /** When its run powered it on. */
  readonly poweredOnAt?: number | undefined;
  /** Set if Lightsout cannot cut its power. */
  readonly manualFence?: ManualFence["stage"] | undefined;
  readonly advice: readonly Suggestion[];
}

export interface RunLine {
  readonly id: string;
  readonly function: string;
  readonly key: string;
  /** What it does or how it ended, as a sentence without the details. */
  readonly says: string;
  /** Who or what started it, and why. */
  readonly cause?: string | undefined;
  readonly status: Exclude<RunSummary["status"], "finished"> | RunStatus;
  readonly open: boolean;
  readonly reason: string;
  readonly startedAt: number;
  readonly updatedAt: number;
  /** If `isBlocked`, when the run checks again. Otherwise the latest end of its current wait, which is often a timeout. */
  readonly nextWake?: number | undefined;
  /** A guard or another run holds it back. */
  readonly isBlocked?: true | undefined;
  /** It has ended without anything to do, and says nothing about a failure. */
  readonly isNeedless?: true | undefined;
  /** How far an open rollout is. */
  readonly progress?: string | undefined;
  /** The order that reverses it, while the machine is as the run left it. */
  readonly undo?: "wake" | "sleep" | "on" | "off" | undefined;
}

/** An open question with all that a person needs to answer it. `id` is its nonce. */
export interface QuestionCard {
  /** Somebody may be working on its machine, so only the pages of the machine and of the run show it. */
  readonly canWait?: true | undefined;
  readonly id: string;
  readonly run: string;
  readonly step: string;
  readonly digest: string;
  readonly machine?: string | undefined;
  readonly ask: string;
  readonly from: string;
  readonly except?: string | undefined;
  readonly at: number;
  readonly until: number;
  /** What a person must type, because an approval lets disks be wiped. */
  readonly mustType?: string | undefined;
  /** The name of the hypervisor that an approval must repeat. */
  readonly confirm?: string | undefined;
  readonly steps: readonly StepToCome[];
  /** How long the machine took to go off and come back in its last drill. */
  readonly usualMs?: number | undefined;
  readonly evidence: readonly QuestionEvidence[];
  readonly because?: string | undefined;
  readonly rollout?: RolloutTable | undefined;
  /** Every part of the plan that the other fields do not show. */
  readonly details: unknown;
}

export type StepToCome = { readonly is: "act" | "look"; readonly what: string };
export type QuestionEvidence = { readonly source: string; readonly says: string; readonly at: number };

export interface Upcoming {
  readonly at: number;
  readonly what: string;
  readonly machine?: string | undefined;
  /** The order that postpones it. */
  readonly delay?: "hold" | "keep" | undefined;
}

/** The pending pods of one workload. `pod` and `needs` are those of the first. */
export interface PendingWork {
  readonly workload: string;
  readonly pod: string;
  readonly pods: number;
  readonly needs: Readonly<Record<string, number>>;
}

/** Each value counts from its time until the next one. `null` is unknown; yes and no are 1 and 0. */
export type Series = readonly (readonly [at: number, value: number | null])[];

export interface SiteHistory {
  readonly watts: Series;
  /** How many machines of the pools that scale were awake. */
  readonly awake: Series;
  readonly saved: readonly { readonly day: string; readonly kWh: number }[];
}

export type MachineHistory = Readonly<Record<"powered" | "ready" | "watts", Series>>;

export interface MachineDetails extends MachineHistory {
  readonly down?: DownCard | undefined;
  readonly runs: readonly RunLine[];
  readonly gpus: readonly GpuRow[];
  /** The newest first. `at` is when its Node became Ready; `cold` says that Lightsout switched it on. */
  readonly boots: readonly {
    readonly at: number;
    readonly tookMs?: number | undefined;
    readonly cold: boolean;
    readonly run?: string | undefined;
  }[];
}

export interface RunDetails extends RunLine {
  /** The run that started this one. */
  readonly parent?: string | undefined;
  /** The last steps, and how many came before them. */
  readonly steps: readonly StepLine[];
  readonly earlier: number;
  readonly toCome: readonly StepToCome[];
  readonly rollout?: RolloutTable | undefined;
  readonly obligations: readonly Obligation[];
  readonly evidence: readonly QuestionEvidence[];
  readonly parked?:
    | { readonly step: string; readonly title?: string | undefined; readonly reason: string; readonly undo: readonly string[] }
    | undefined;
  readonly decisions: readonly {
    readonly digest: string;
    readonly approved: boolean;
    readonly who: string;
    readonly at: number;
    /** Set if no person has decided. */
    readonly lapsed?: "unanswered" | "overtaken";
  }[];
}

export interface StepLine {
  readonly name: string;
  readonly title?: string | undefined;
  /** Hidden by default: it is bookkeeping, has succeeded quickly and has changed no machine. */
  readonly bookkeeping?: true;
  readonly is: "act" | "look" | "wait" | "ask" | "fault";
  readonly from: number;
  /** Absent while it lasts. */
  readonly to?: number | undefined;
  readonly seen: string;
  /** It shows that the machine is lost, or back. */
  readonly proves: boolean;
  readonly notes: readonly StepNote[];
}

export interface StepNote {
  readonly at: number;
  readonly title: string;
  readonly text: string;
  readonly verdicts?: readonly Verdict[];
  readonly value?: unknown;
}
