import type { Accepted, AttentionEntry, Entry, EventDefinition, Incoming, RunSummary, Stop, StoreHealth, Titled, Verdict } from "#events";
import type { AuditFilter, AuditPage, Note } from "./audit.ts";
import type { BaselineView } from "./baseline.ts";
import type { CapacityView, SleepShadow, WhyPod } from "./capacity.ts";
import type { ConsoleApi } from "./console.ts";
import type { EventFeed } from "./feed.ts";
import type { Figures, Summary } from "./figures.ts";
import type { FunctionView } from "./functions.ts";
import type { GpuFilter, GpuList } from "./gpus.ts";
import type { InventoryEntry, MachineFilter, MachineList, Outage, Way, Why } from "./machines.ts";
import type { NetbootApi } from "./netboot.ts";
import type { OutageReport, ReportQuery } from "./outages.ts";
import type { SiteStatus } from "./readiness.ts";
import type { Reloaded } from "./reload.ts";
import type { Queued, RolloutTable } from "./rollout.ts";
import type { RunStory } from "./story.ts";
import type { TranscriptApi } from "./transcripts.ts";

export type * from "./audit.ts";
export * from "./baseline.ts";
export type * from "./capacity.ts";
export type * from "./console.ts";
export type * from "./crashes.ts";
export * from "./diagnosis.ts";
export type * from "./feed.ts";
export type * from "./figures.ts";
export type * from "./functions.ts";
export type * from "./gpus.ts";
export type * from "./hardware.ts";
export type * from "./machines.ts";
export type * from "./netboot.ts";
export * from "./outages.ts";
export * from "./readiness.ts";
export * from "./redact.ts";
export type * from "./reload.ts";
export * from "./rollout.ts";
export type * from "./screen.ts";
export * from "./status.ts";
export type * from "./story.ts";
export type * from "./transcripts.ts";

/** An event whose sender and conditions were checked. Only `submitEvent` creates one, so no interface can skip those checks. */
export type CheckedEvent = Incoming & { readonly checked: never };

/** What people can read and request, through HTTP, the CLI, the dashboard, chat and MQTT. `functions/operator/` implements it. */
export interface OperatorApi extends ConsoleApi {
  readonly site: string;
  readonly transcripts?: TranscriptApi | undefined;
  readonly version: string;
  /** All known events: the built-in ones and those of the site's own functions. */
  readonly events: readonly EventDefinition[];
  /** The runtime's wall clock, by which holds and attestations expire. */
  now(): number;
  /** Accepts an event for `submitEvent`. Throws LightsoutError with LO_EVENT_* or LO_UNKNOWN_MACHINE. */
  accept(event: CheckedEvent): Promise<Accepted>;
  /** Runs, the newest first; with `machine`, only the runs about it. Reads only as many as are used. */
  runs(machine?: string): AsyncIterable<RunSummary>;
  /** Which finished runs there are, in any order. Much cheaper than reading them. */
  finishedRuns?(machine?: string): Promise<readonly Pick<RunSummary, "key" | "run">[]>;
  /**
   * A run's summary and its journal, newest entry last; `undefined` if there is no such run. The beginning of an id is enough if no other
   * run's id begins so; otherwise throws LO_RUN_AMBIGUOUS.
   */
  run(id: string): Promise<{ readonly summary: RunSummary; readonly journal: readonly Titled<Entry>[] } | undefined>;
  /** Like `run`, without reading the journal. */
  summaryOf?(id: string): Promise<RunSummary | undefined>;
  /** Who or what started a run, and what it does or how it ended. Reads the store only the first time. */
  story?(summary: RunSummary): Promise<RunStory>;
  /** The plan and the progress of a rollout; `undefined` for any other run, and until the plan is made. */
  rollout?(summary: RunSummary): Promise<RolloutTable | undefined>;
  /** The machines that wait for their turn in an approved rollout, by name. */
  queued?(): Promise<ReadonlyMap<string, Queued>>;
  /** Calls `onEntry` for every journal entry of the run: first for the existing entries, then for new ones as they are written. */
  follow(id: string, onEntry: (entry: Titled<Entry>, seq: number) => void): Promise<Stop>;
  /** Everything that needs a person, urgent entries first. */
  attention(): Promise<readonly AttentionEntry[]>;
  /** Questions waiting for a person. */
  questions(): Promise<readonly Question[]>;
  /** Sends a test message to each address of one person, or of all. Throws LO_UNKNOWN_PERSON if there is none. */
  testMessages(test: {
    readonly by: string;
    readonly person?: string | undefined;
    readonly urgent: boolean;
  }): Promise<readonly TestMessage[]>;
  /** The names of all machines, and where they are. Reads nothing. */
  inventory(): readonly InventoryEntry[];
  /** The machines as they were last seen, in the order of the inventory. Default: all. Throws LO_UNKNOWN_MACHINE. */
  machines(wanted?: MachineFilter): Promise<MachineList>;
  /** Which of the machines that should be on are lost now. Throws LO_CLUSTER_UNREACHABLE while the cluster does not answer. */
  outage(): Promise<Outage>;
  /** Why Lightsout did or did not act on a machine: ledger, holds, incident, recent runs and their verdicts. Throws LO_UNKNOWN_MACHINE. */
  why(machine: string): Promise<Why>;
  /** The GPUs as last seen, with their faults. Reads only memory. Throws LO_UNKNOWN_MACHINE. */
  gpus(filter: GpuFilter): Promise<GpuList>;
  /** Reads a machine and compares it with its baseline. Throws LO_UNKNOWN_MACHINE. */
  baseline(machine: string): Promise<BaselineView>;
  /** Which machines sleep, why, and what happens next. Reads only memory. Throws LO_UNKNOWN_POOL. */
  capacity(only?: { readonly pool?: string | undefined; readonly rack?: string | undefined }): Promise<CapacityView>;
  /** Why a machine does or does not wake for a pod, `namespace/name`. Throws LO_UNKNOWN_POD. */
  whyPod(pod: string): Promise<WhyPod>;
  /** What each function would do for this event now: its steps, every guard's verdict, and why it would stop. Nothing is done or stored. */
  plan(incoming: Incoming): Promise<readonly PlannedRun[]>;
  /** Every function, the site's own first. */
  functions(): Promise<readonly FunctionView[]>;
  /** Reloads this instance. If that rejects, the previous configuration stays in use. `why` is for the log. */
  reload?(why: string): Promise<Reloaded>;
  /** Dead letters, newest first: at most `limit`, and only those whose number is below `before`. */
  dead(page: { readonly limit: number; readonly before?: number | undefined }): Promise<DeadLetters>;
  /** The event of a dead letter, for sending it again; `cause` is the event's id. Throws LO_DEAD_UNKNOWN and LO_DEAD_UNUSABLE. */
  deadEvent(seq: number): Promise<{ readonly type: string; readonly data: unknown; readonly cause?: string; readonly isByName?: boolean }>;
  /** The freeze in force, if any: from the store or the local STOP file. */
  frozen(): Promise<{ readonly reason: string; readonly by: string; readonly since: string } | undefined>;
  /**
   * Blinks a machine's locator light for `seconds` (0 turns it off) and records who asked. The machine's state does not change. Throws
   * LO_UNKNOWN_MACHINE, and LO_UNSUPPORTED if its BMC has no locator light.
   */
  identify(machine: string, seconds: number, actor: string): Promise<void>;
  /** Checks whether a person's statement that the machine is off is valid now, and reads the machine's power state. */
  attested(machine: string): Promise<{ readonly counts: boolean; readonly power: string }>;
  /** All holds in force: on machines, pools, racks or everything. */
  holds(): Promise<readonly Hold[]>;
  /** What holds a machine, read from the store without asking a device or the cluster. Throws LO_UNKNOWN_MACHINE. */
  held(machine: string): Promise<Held>;
  /** What Lightsout would have done in the last `days` where it only observes, and what happened afterwards. */
  shadow(days: number): Promise<Scorecard>;
  /** What machines are declared to run. */
  readonly configs: DeclaredApi;
  /** What machines may load from the network. */
  readonly netboot: NetbootApi;
  /** Who may use the API, and when each token was last used. */
  tokens(): Promise<readonly TokenRow[]>;
  /** The public event feed. */
  readonly feed?: EventFeed;
  /** Who did what, and what Lightsout did by itself. */
  audit(filter: AuditFilter): Promise<AuditPage>;
  /** Availability and outages in a period. Throws `LO_UNKNOWN_POOL` or `LO_UNKNOWN_MACHINE`. */
  report?(query: ReportQuery): Promise<OutageReport>;
  /** Stops counting a machine's past outages as repeated. */
  clearOutages?(machine: string): Promise<void>;
  /** Adds to the audit log. Neither waits nor throws. */
  note(note: Note): void;
  /** The values behind the metrics, from the fleet picture. Like `summary`, it works while the store is down. */
  figures(): Promise<Figures>;
  summary(): Promise<Summary>;
  /** Machines, problems, work and the health of this instance. It works while the store is down. */
  status?(): Promise<SiteStatus>;
  /** The stored reports about a machine's GPUs, the newest first. With `now`, or if there are none, creates a new one. */
  vendorReports(machine: string, now: boolean): Promise<readonly VendorReport[]>;
  /** Kept etcd snapshots, newest first. */
  snapshots(): Promise<readonly Snapshot[]>;
  health(): Promise<Health>;
}

/**
 * What a token may do: `viewer` reads; `operator` also starts runs, sets holds and approves; `admin` also changes trust and lists tokens.
 */
export type Role = "viewer" | "operator" | "admin";

/** A token's description, without the token itself or its digest. */
export interface TokenRow {
  readonly name: string;
  readonly role: Role;
  /** The token is a program's. */
  readonly program?: true;
  /** ISO 8601. */
  readonly expires?: string;
  /** `at` is ISO 8601. It can be some minutes late if the token was used at another worker. */
  readonly lastUse?: { readonly at: string; readonly from: string };
}

/** What Lightsout would have done where it only observes, with totals. */
export interface Scorecard {
  readonly days: number;
  readonly totals: {
    readonly decided: number;
    readonly cameBackAlone: number;
    readonly switchedLater: number;
    /** How many of `decided` would have been held back by a guard other than trust. */
    readonly heldBack: number;
    /** How many of `decided` have neither come back nor been switched yet. */
    readonly open: number;
  };
  /** Oldest first. */
  readonly rows: readonly ShadowRow[];
  /** Absent if no machine would have slept. */
  readonly sleep?: SleepShadow | undefined;
}

/** One decision that was not carried out. */
export interface ShadowRow {
  readonly run: string;
  readonly function: string;
  readonly machine: string;
  /** ISO 8601. */
  readonly at: string;
  /** What the run would have done, in words. */
  readonly would: string;
  /** Every guard's verdict at that time. */
  readonly verdicts: readonly Verdict[];
  /** Guards other than trust that would have held the run back. */
  readonly heldBackBy: readonly string[];
  /** The run was not the recovery of an unresponsive machine, so `then` is never `came-back-alone`. */
  readonly notRecovery?: true;
  readonly then: "came-back-alone" | "switched-later" | "open";
  /** The time between the decision and what `then` describes; absent while that is `open`. */
  readonly afterMs?: number;
}

/**
 * What machines are declared to run. No response contains secrets. Throws LO_UNKNOWN_MACHINE, and LO_NOT_DECLARED for a machine without a
 * declared configuration.
 */
export interface DeclaredApi {
  /** A machine's whole configuration, with `(hidden)` in place of each secret. */
  show(machine: string): Promise<string>;
  /** What is wrong with the configuration of one machine, or of all machines that have one. */
  problems(machine?: string): Promise<readonly MachineProblems[]>;
  /** The machines that `problems` leaves out, by reason. */
  notChecked?(): readonly NotChecked[];
  /** Why the newest `lightsout.yaml` is not in force; `undefined` if it is. */
  refused(): string | undefined;
  /** The id of a new machine list that lacks many known machines, and waits for a person to accept it. */
  unaccepted(): string | undefined;
  /** The differences between what a machine runs and what is declared, one per line. Asks the machine. */
  diff(machine: string): Promise<readonly string[]>;
}

/** What a check has left out. */
export interface NotChecked {
  readonly what: string;
  readonly why: string;
  /** Empty unless it is about machines. */
  readonly machines: readonly string[];
}

export interface MachineProblems {
  readonly machine: string;
  /** Errors first. */
  readonly problems: readonly {
    readonly code: string;
    readonly level: "error" | "warning";
    readonly path: string;
    readonly message: string;
    readonly fix: string;
  }[];
}

export interface Snapshot {
  readonly name: string;
  readonly bytes: number;
  readonly sha256: string;
  /** ISO 8601. */
  readonly at: string;
  readonly where: string;
}

/** A person's instruction not to act on a machine, a pool, a rack or everything. */
export interface Hold {
  readonly scope: string;
  readonly name: string;
  readonly reason: string;
  readonly by: string;
  /** ISO 8601, as is `until`. Without `until`, the hold lasts until somebody releases it. */
  readonly since: string;
  readonly until?: string;
  /** The program that has last extended it. */
  readonly extendedBy?: string;
}

/** What holds a machine, in words. */
export interface Held {
  /** What a release of the machine ends: its quarantine, its own hold, and a person's decision to stop its recovery. */
  readonly own: readonly string[];
  /** What stays after a release: holds on the machine's pool, its rack and everything, and the hold last seen on its Node. */
  readonly others: readonly string[];
}

export interface Question {
  readonly run: string;
  readonly function: string;
  readonly machine?: string;
  /** The control planes that one approval recovers while the Kubernetes API is down. */
  readonly machines?: readonly string[];
  readonly step: string;
  /** The display title of `step`, if it has one. */
  readonly title?: string;
  readonly nonce: string;
  readonly digest: string;
  readonly ask: string;
  readonly plan: unknown;
  /** Who may answer, in words. */
  readonly from: string;
  /** Whose approval does not count: the person who requested the run, if the site requires somebody else to approve. */
  readonly except?: string;
  /** An approval lets disks be wiped. */
  readonly wipes?: true;
  readonly until: string;
}

export interface TestMessage {
  readonly person: string;
  readonly service: string;
  /** Absent if the service has taken the message. */
  readonly error?: string;
}

export interface PlannedRun {
  readonly function: string;
  readonly steps: readonly {
    readonly step: string;
    /** These three are those of `StepTitle`, if the step has a title. */
    readonly title?: string;
    readonly bookkeeping?: true;
    readonly rawResult?: true;
    readonly what: string;
    /** What the step has read, which `what` has as JSON. */
    readonly found?: unknown;
    /** What the step has found or would do, in words. */
    readonly says?: string;
    /** The step was not executed: its result is made up. */
    readonly assumed?: true;
    readonly verdicts?: readonly Verdict[];
  }[];
  /** Present if the function switches the power of one machine. */
  readonly ways?: readonly Way[];
  /** Present if the function is a rollout. */
  readonly rollout?: RolloutTable;
  /** Where and why the run would stop; absent if it would complete. */
  readonly stops?: string;
  /** The part of `stops` that no guard has said. */
  readonly fails?: string;
  /** Why the run would have nothing to do. */
  readonly needless?: string;
}

/** A page of dead letters, newest first. */
export interface DeadLetters {
  readonly dead: readonly DeadLetter[];
  /** Whether there are older dead letters. */
  readonly older: boolean;
}

export interface DeadLetter {
  readonly seq: number;
  readonly at: string;
  readonly reason: string;
  readonly function?: string;
  readonly run?: string;
  readonly event: unknown;
}

export interface Health {
  readonly ok: boolean;
  readonly store: StoreHealth;
  readonly cluster: { readonly ok: boolean; readonly detail: string };
  readonly runs: { readonly working: number; readonly parked: number };
  readonly frozen: boolean;
  /** How many things need a person. */
  readonly attention: { readonly urgent: number; readonly normal: number; readonly news: number };
  /** Whether the current `lightsout.yaml` is in force. False while the file cannot be read or applied; the log says why. */
  readonly upToDate: boolean;
}

/** A report for the vendor of a GPU. */
export interface VendorReport {
  /** ISO 8601. */
  readonly at: string;
  /** The run that wrote it. Absent if it was made on request, and is not kept. */
  readonly run?: string;
  readonly text: string;
}
