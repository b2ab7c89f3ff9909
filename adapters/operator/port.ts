import type { Accepted, AttentionEntry, Entry, EventDefinition, Incoming, RunSummary, Stop, Titled } from "#events";
import type { AuditFilter, Note } from "./audit.ts";
import type { BaselineView } from "./baseline.ts";
import type { ConsoleApi } from "./console.ts";
import type { EventFeed } from "./feed.ts";
import type { Figures } from "./figures.ts";
import type { GpuFilter, VendorReport } from "./gpus.ts";
import type { MachineFilter } from "./machines.ts";
import type { NetbootApi } from "./netboot.ts";
import type { ReportQuery } from "./outages.ts";
import type { AuditPage } from "./schema/audit.ts";
import type { CapacityView, WhyPod } from "./schema/capacity.ts";
import type { MachineProblems, NotChecked } from "./schema/config.ts";
import type { DeadLetters, Health, Hold, Outage, Question, Scorecard, Snapshot } from "./schema/fleet.ts";
import type { FunctionView } from "./schema/functions.ts";
import type { GpuList } from "./schema/gpus.ts";
import type { InventoryEntry, MachineList } from "./schema/machine.ts";
import type { TestMessage } from "./schema/notify.ts";
import type { PlannedRun } from "./schema/plan.ts";
import type { SiteStatus } from "./schema/readiness.ts";
import type { Reloaded } from "./schema/reload.ts";
import type { OutageReport } from "./schema/report.ts";
import type { Queued, RolloutTable } from "./schema/rollout.ts";
import type { RunStory } from "./schema/run.ts";
import type { Summary } from "./schema/summary.ts";
import type { TokenRow } from "./schema/tokens.ts";
import type { Why } from "./schema/why.ts";
import type { TranscriptApi } from "./transcripts.ts";

export type * from "./audit.ts";
export * from "./baseline.ts";
export type * from "./console.ts";
export * from "./diagnosis.ts";
export type * from "./feed.ts";
export type * from "./figures.ts";
export type * from "./gpus.ts";
export type * from "./hardware.ts";
export type * from "./machines.ts";
export type * from "./netboot.ts";
export * from "./outages.ts";
export * from "./readiness.ts";
export * from "./redact.ts";
export * from "./rollout.ts";
// `export type` keeps the schemas, and with them zod, out of the command line and the dashboard's page.
export type * from "./schema/audit.ts";
export type * from "./schema/capacity.ts";
export type * from "./schema/config.ts";
export type * from "./schema/crashes.ts";
export type * from "./schema/fleet.ts";
export type * from "./schema/forecast.ts";
export type * from "./schema/functions.ts";
export type * from "./schema/gpus.ts";
export type * from "./schema/machine.ts";
export type * from "./schema/netboot.ts";
export type * from "./schema/notify.ts";
export type * from "./schema/plan.ts";
export type * from "./schema/readiness.ts";
export type * from "./schema/reload.ts";
export type * from "./schema/report.ts";
export type * from "./schema/rollout.ts";
export type * from "./schema/run.ts";
export type * from "./schema/summary.ts";
export type * from "./schema/tokens.ts";
export type * from "./schema/why.ts";
export type * from "./screen.ts";
export * from "./status.ts";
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
  /** The path of `lightsout.yaml`, if the configuration comes from a file. */
  readonly file?: string | undefined;
  /** The id of a new machine list that lacks many known machines, and waits for a person to accept it. */
  unaccepted(): string | undefined;
  /** The differences between what a machine runs and what is declared, one per line. Asks the machine. */
  diff(machine: string): Promise<readonly string[]>;
}

/** What holds a machine, in words. */
export interface Held {
  /** What a release of the machine ends: its quarantine, its own hold, and a person's decision to stop its recovery. */
  readonly own: readonly string[];
  /** What stays after a release: holds on the machine's pool, its rack and everything, and the hold last seen on its Node. */
  readonly others: readonly string[];
}
