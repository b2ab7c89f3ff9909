import type { ActVerb, AttentionEntry, Incident, LedgerEntry, RunSummary, Verdict } from "#events";
import type { CrashSummary } from "./crashes.ts";
import type { HardwareRow } from "./hardware.ts";
import type { RefusedBoot } from "./netboot.ts";
import type { Readiness } from "./readiness.ts";
import type { Queued } from "./rollout.ts";
import type { MachineStatus } from "./status.ts";
import type { RunStory } from "./story.ts";

export interface InventoryEntry {
  readonly name: string;
  readonly pool: string;
  readonly rack?: string;
}

/** Which machines to list. */
export interface MachineFilter {
  readonly names?: readonly string[] | undefined;
  readonly pool?: string | undefined;
  readonly rack?: string | undefined;
  /** Asks the BMCs now, instead of showing what they last answered. */
  readonly live?: boolean | undefined;
  /** The maximum number of machines to list, starting after the machine `after`. */
  readonly limit?: number | undefined;
  readonly after?: string | undefined;
}

export interface MachineList {
  readonly machines: readonly MachineRow[];
  /** Whether there are others after these. */
  readonly more: boolean;
  /** When this was read, by the server's clock; ISO 8601. */
  readonly now: string;
  /** All BMCs were asked since then, ISO 8601. Absent if not all have been asked yet. */
  readonly readAt?: string;
}

export interface MachineRow extends Trusted {
  readonly name: string;
  readonly role: string;
  readonly pool: string;
  readonly rack?: string;
  readonly node: string;
  readonly status: MachineStatus;
  /** The Node's Ready condition as last seen; `unknown` while the API cannot be read. */
  readonly ready: string;
  readonly bmc: string;
  readonly powerState: "on" | "off" | "unknown";
  /** The power state as the BMC last reported it, or why it is not known. */
  readonly power: string;
  /** Whether BMC, Node and inventory agree on which machine this is. */
  readonly identity: "agrees" | "contradicts" | "cannot-tell";
  /** Which of the three name the same machine: all, two of them, or none. */
  readonly agree: readonly ("inventory" | "BMC" | "Node")[];
  readonly identityDetail: string;
  /** The identifier that each of the three reports, as `uuid …` or `serial …`; absent if it reports none. */
  readonly witnesses: { readonly inventory?: string; readonly bmc?: string; readonly node?: string };
  readonly canProveOff: boolean;
  /** It has no BMC, or one without a locator light. */
  readonly noLight?: true;
  readonly ways: readonly Way[];
  /** SHA-256 of the BMC's certificate, if that was trusted on first use. */
  readonly pinned?: string;
  /** The last drill that the machine passed. */
  readonly drill?: DrillRow;
  readonly gpus: string;
  readonly versions?: MachineVersions;
  readonly queued?: Queued;
  /** Absent until its BMC has been read, and if that cannot tell. */
  readonly hardware?: HardwareRow;
  readonly want?: string;
  /** Why the machine is meant to stay off, and who requested that. */
  readonly offReason?: string;
  /** It is off, and whoever needs it may wake it. */
  readonly asleep?: true;
  /** Every hold on the machine. */
  readonly holds: readonly string[];
  readonly quarantine?: string;
  readonly incident?: string;
  /** What earlier runs left on the machine and no run will undo. */
  readonly left: readonly string[];
  /** The run that has claimed the machine. */
  readonly run?: string;
  /** The guards' current objections to acting on the machine; empty if there are none. */
  readonly objections: readonly Objection[];
  readonly readiness?: Readiness;
}

/** One program's version, such as `v1.13.9`. What is unknown or not declared is absent. */
export interface RunningVersion {
  readonly running?: string;
  readonly declared?: string;
}

/** What a machine runs, and what is declared for it. */
export interface MachineVersions {
  readonly talos: RunningVersion;
  /** That of its kubelet. */
  readonly kubernetes: RunningVersion;
  /** The machine does not serve now: `running` is what it ran when it was last seen. */
  readonly lastKnown?: true;
  /** Set only if it runs another version than the declared one, such as `runs Talos v1.14.0, but v1.13.9 is declared`. */
  readonly drift?: string;
}

/** Which machines are lost now, and what they have in common. */
export interface Outage {
  /** When this was read, by the server's clock; ISO 8601. */
  readonly now: string;
  readonly lost: readonly LostMachine[];
  /** How many machines are meant to be on. Machines that a person has taken out of service do not count. */
  readonly of: number;
  /** What most of the lost machines share but not all machines do: a switch, a PDU, a rack, a pool. */
  readonly common: readonly { readonly what: string; readonly lost: number; readonly of: number }[];
  /** Groups in which too many machines are lost, or were a moment ago. No recovery starts there. */
  readonly storms: readonly string[];
}

export interface LostMachine {
  readonly machine: string;
  /** ISO 8601; absent if the machine has no open incident. */
  readonly since?: string;
  /** What is being done about the machine, or what holds that back. */
  readonly state: string;
  /** The run that has claimed the machine. */
  readonly run?: string;
  /** The cause, if the machine is sick and not silent. A recovery does nothing for it. */
  readonly sick?: string;
}

/** The trust level that was set, and the one in force now. */
export interface Trusted {
  readonly trust: string;
  /** The level in force: without a valid drill, `auto` counts as `ask`. */
  readonly trustInForce: string;
  /** Why the level in force is lower than the one that was set. */
  readonly trustWhy?: string;
}

export interface DrillRow {
  /** ISO 8601. */
  readonly at: string;
  readonly run: string;
  readonly offMs: number;
  readonly bootMs: number;
  readonly gpus: number;
  /** What the drill did not test. It counts anyway. */
  readonly untested?: readonly ("force-off" | "outlets")[];
  /** Why the drill no longer counts: the machine, its BMC's firmware or its address has changed. */
  readonly lapsed?: string;
}

/** A guard's objection to an act that nobody has requested yet. */
export interface Objection {
  readonly against: readonly ("recovery" | "off" | "on")[];
  readonly guard: string;
  readonly says: string;
  /** Tells the guard's reasons apart, such as `asleep`. The guard's name if it gives no code. */
  readonly code?: string;
  readonly reason: string;
}

export interface Why extends Trusted {
  readonly machine: string;
  /** When this was read, by the server's clock; ISO 8601. */
  readonly now: string;
  /** What needs a person's attention about this machine, urgent entries first. */
  readonly attention: readonly AttentionEntry[];
  readonly ledger: LedgerEntry;
  readonly ways: readonly Way[];
  readonly incident?: Incident;
  /** Set while Lightsout gives a silent machine time to come back by itself. */
  readonly silence?: Silence;
  readonly holds: readonly string[];
  readonly frozen?: string;
  /** Who stated that the machine is off, until when that counts, and why. */
  readonly attested?: string;
  /** What each wake that was ordered for a time does, the soonest first. */
  readonly timedWakes?: readonly string[];
  readonly drill?: DrillRow;
  readonly failover?: Failover;
  readonly status?: MachineStatus;
  readonly readiness?: Readiness;
  readonly versions?: MachineVersions;
  /** Clients that asked to boot as this machine during its last arm and were refused. */
  readonly refusedBoots: readonly RefusedBoot[];
  /** Its last unplanned outage. */
  readonly lastCrash?: CrashSummary;
  /** What earlier runs left on the machine and no run will undo. */
  readonly left: readonly string[];
  /** What did not answer in time. Its part of the information is missing here. */
  readonly silent: readonly string[];
  /** Runs that have not ended, and the newest of the others. */
  readonly runs: readonly WhyRun[];
  /** The explanation in one plain sentence. */
  readonly answer: string;
}

/** Since when a machine is known to be silent, and when its recovery begins if it stays so. ISO 8601. */
export interface Silence {
  readonly since: string;
  readonly until: string;
}

/** A recent run, and the guards' last verdicts. */
export interface WhyRun extends Partial<RunStory> {
  readonly summary: RunSummary;
  readonly verdicts: readonly Verdict[];
  /** The act that the guards judged. `at` is ISO 8601; `verb` is absent if they held the act back before it started. */
  readonly act?: { readonly step: string; readonly title?: string; readonly verb?: ActVerb; readonly at: string };
  readonly ended?: string;
}

/** One way to switch a machine's power: its BMC, or the outlets that feed it. */
export interface Way {
  /** Its key in `lightsout.yaml`. */
  readonly key: "bmc" | "mains";
  /** The kind of the `bmc`, or the outlets. */
  readonly name: string;
  readonly can: readonly string[];
  readonly proves: readonly string[];
  /** Where it falls short of a full BMC. */
  readonly limits: readonly string[];
}

/** Display text for the values of `can` and `proves`, which are part of the API. */
const abilityTexts: Readonly<Record<string, string>> = {
  "switch on": "power on",
  "switch on (after a drill)": "power on (after a drill)",
  "cut power": "force off",
  "netboot once": "boot from the network",
  on: "power-on",
  "on (by signs of life)": "power-on (by signs of life)",
  off: "power-off",
  "off (after a drill)": "power-off (after a drill)",
};

const abilitiesText = (values: readonly string[]): string => values.map((value) => abilityTexts[value] ?? value).join(", ");

/** What a BMC or outlet can do and confirm, in one line. */
export const wayText = ({ can, limits, proves }: Way): string =>
  [
    can.length > 0 ? `can ${abilitiesText(can)}` : "has no known power actions",
    proves.length > 0 ? `confirms ${abilitiesText(proves)}` : "cannot confirm the machine's power state",
    ...limits,
  ].join("; ");

/** The expected time from a failure until the machine's pods are deleted, if no guard or question delays the recovery. */
export interface Failover {
  readonly hungMs: number;
  /** Absent if no BMC can prove that the machine is off. */
  readonly offMs?: number;
  /** The kind of its calibrated boot signal. */
  readonly signal?: string;
  /** The times in words. */
  readonly text: string;
  /** What would shorten them. */
  readonly shorten: readonly string[];
}
