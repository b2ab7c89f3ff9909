import { isStartupTaint, keepsGpuPodsOff, type NodeCondition, type NodeView } from "#adapters/cluster/port.ts";
import type { Machine } from "#adapters/inventory/port.ts";
import type { MachineStatus } from "#adapters/operator/port.ts";
import type { TalosPresence } from "#adapters/os/port.ts";
import type { LogEntry } from "#adapters/power/port.ts";
import type { PartFault } from "#events";
import type { Baseline } from "../baseline/baseline.ts";
import { firstBaseline, learnedGpus, type StoredGpuCount } from "../baseline/gpus.ts";
import type { RepairRecord } from "../repair.ts";
import { isStarted, isTalosSick, type Misconfiguration, type TalosHealth } from "../talos-health.ts";

// The facts that a diagnosis is based on. Times are milliseconds since the epoch.

/** A change of a machine's configuration. Without a run, `at` is when Lightsout detected it. */
export interface ConfigChange {
  readonly at: number;
  readonly run?: string;
}

/** The result of querying a machine's operating system. */
export interface OsReading extends Partial<TalosHealth> {
  /** When the operating system first gave this result. */
  readonly at: number;
  /** Absent without a talosconfig or an address. */
  readonly talos?: TalosPresence["is"];
  readonly wrongDate?: NonNullable<TalosPresence["wrongDate"]>;
  /**
   * The configuration error, kept until a complete reading no longer shows it. `isDeclared` means that Lightsout renders the machine's
   * configuration.
   */
  readonly misconfiguration?: Misconfiguration & { readonly isDeclared: boolean };
  /** The last configuration change. Set only if Talos is unhealthy or misconfigured. */
  readonly lastChange?: ConfigChange;
  /** Why Talos could not be read, although it answers. */
  readonly unread?: { readonly why: string; readonly isExpired: boolean };
  /** Which ports answer. Absent if no address is known. */
  readonly answering?: readonly ("kubelet" | "talos")[];
  /** The machine refuses connections, which shows that its kernel still runs. Recorded only if Talos is not expected to respond. */
  readonly refuses?: true;
  /** The addresses that the Node reports. Set if the machine's Talos is not found at the address in the inventory. */
  readonly movedTo?: readonly string[];
}

/** The result of querying a machine's BMC. */
export interface BmcReading {
  readonly at: number;
  readonly faults: readonly PartFault[];
  /** The last relevant entries of the BMC's event log, the newest last. */
  readonly log: readonly LogEntry[];
}

/** A period of trouble. It starts when a machine stops serving, and ends when the machine has served again for a while. */
export interface Trouble {
  readonly since: number;
  /**
   * The trouble began while a run was working on the machine, and the machine has not been declared unresponsive since. Unless a repair has
   * worked on it, such a trouble ends as soon as the machine serves again.
   */
  readonly isPlanned?: true;
  /** When the current outage began. Set only while the machine is not serving. */
  readonly downSince?: number;
  /** Since when the machine has had each sign that `signsOf` returns. A new sign has its own cause, which may be temporary. */
  readonly signs?: Readonly<Record<string, number>>;
  /** The Node was not Ready at some time since `downSince`. */
  readonly wasUnready?: true;
  /** Since when the machine has been serving again. Not set during an outage. */
  readonly servingSince?: number;
  /** When a new boot was last seen. */
  readonly bootedAt?: number;
  /** The first reason that the kubelet gave for not being Ready, in the latest outage in which it gave a reason. */
  readonly said?: { readonly at: number; readonly text: string };
  /** The name of a Ready Node that has this machine's uuid but belongs to no machine in the inventory. */
  readonly twin?: string;
  readonly bmc?: BmcReading;
  /** The kernel's last lines about network links. Read only if the machine keeps becoming unresponsive. */
  readonly linkLog?: { readonly at: number; readonly lines: readonly string[] };
}

/** The stored health history of a machine. A machine without recent trouble has no record. */
export interface HealthRecord {
  readonly machine: string;
  readonly trouble?: Trouble;
  /**
   * The `since` of a trouble that a repair had not fixed when the machine went to sleep. If the machine wakes up unhealthy, that trouble
   * continues.
   */
  readonly sleptWith?: number;
  readonly os?: OsReading;
  /** The last boot ids, and when the newest was first seen. */
  readonly boots?: { readonly ids: readonly string[]; readonly at: number };
  /** When the machine stopped serving (`outages`) and when it restarted (`restarts`), without a run or a hold that explains it. */
  readonly outages?: readonly number[];
  readonly restarts?: readonly number[];
  /** The entries of `outages` in which the kubelet stopped reporting and there was no evidence that the kubelet itself had failed. */
  readonly silences?: readonly number[];
  /** The learned GPU count. Only earlier releases write this field. The machine's first baseline starts from it. */
  readonly gpus?: StoredGpuCount;
  /** How many cards the DRA driver offers in this boot. */
  readonly draGpus?: number;
}

/** Everything that the diagnosis rules know about a machine. */
export interface Symptoms {
  readonly now: number;
  readonly machine: Machine;
  readonly cluster: "answers" | "silent" | "none";
  readonly node: NodeView | undefined;
  readonly seen: Pick<MachineStatus, "node" | "power">;
  readonly record: HealthRecord | undefined;
  readonly baseline?: Baseline | undefined;
  /** The machine's GPUs are known to be allocated as DRA devices, which do not appear in the Node's resources. */
  readonly hasGpuDevices: boolean;
  readonly isLost: boolean;
  /** What repairs have tried so far. `hasTalos` says whether a repair can use the Talos API. */
  readonly repairs?: RepairRecord | undefined;
  readonly hasTalos?: boolean | undefined;
  /** What would block an operator's command for this machine now. */
  readonly barred: "quarantined" | "held" | "frozen" | "observed" | undefined;
  /** The run that is working on the machine or is waiting to. */
  readonly run: string | undefined;
  /** `run` is a recovery that is not waiting for an operator. */
  readonly isRecovering?: boolean;
  /** `run` has switched the machine, and continues by itself. */
  readonly isRestarting?: boolean;
  /** An operator has confirmed that the machine is off. */
  readonly isAttested?: boolean;
  /** What an operator who controls the machine's power must do next. */
  readonly manualStep?: string | undefined;
}

/** The id that identifies a trouble as a cause, for example in the record of repair attempts. */
export const causeOf = (machine: string, { since }: Trouble): string => `${machine}@${new Date(since).toISOString()}`;

/** How many GPUs a Ready Node offers and should offer, if it offers too few. A Node that accepts no GPU pods is never short of GPUs. */
export function lackOfGpus({
  baseline,
  hasGpuDevices,
  machine,
  node,
  record,
}: Symptoms): { offered: number; expected: number } | undefined {
  if (node?.ready !== "true" || hasGpuDevices || keepsGpuPodsOff(node)) return undefined;
  const { allocatable, capacity } = node.gpus;
  const byDra = capacity === 0 ? (record?.draGpus ?? 0) : 0;
  const had = byDra === 0 ? learnedGpus(baseline ?? firstBaseline(machine.name, record?.gpus), machine, node) : 0;
  const offered = allocatable + byDra;
  const expected = Math.max(machine.gpus, capacity, had);
  return offered < expected ? { offered, expected } : undefined;
}

/** The key of a startup taint that keeps pods off the Node. */
export function startupTaint(node: NodeView | undefined): string | undefined {
  for (const taint of node?.taints ?? []) {
    const [key = ""] = taint.split(/[=:]/, 1);
    if (isStartupTaint(key) && !taint.endsWith(":PreferNoSchedule")) return key;
  }
  return undefined;
}

/**
 * The condition types for which True means a fault. For other types, True is healthy (`EtcdIsVoter`, `KernelReady`) or only informational.
 */
const badIfTrue = /Pressure$|Unavailable$|Unhealthy$|Problem|Error|Fail|Deadlock|Corrupt|Read[Oo]nly|^Frequent|^XfsShutdown$/;
/** Faults of node-problem-detector and NVSentinel whose names do not show that. */
const knownFaults = ["DiskBadBlock", "InfiniBandStateCheck", "EthernetStateCheck", "MultipleRemediations"];

/** Whether a True condition reports a fault. NVSentinel gives every fault the reason `<type>IsNotHealthy`, whatever the check is called. */
const isFault = ({ reason, type }: NodeCondition): boolean =>
  reason === `${type}IsNotHealthy` || knownFaults.includes(type) || (badIfTrue.test(type) && !/^No[A-Z]/.test(type));

/** The taints with which Kubernetes keeps pods off a Node under pressure. */
const pressureTaints = [
  ["node.kubernetes.io/disk-pressure", "DiskPressure"],
  ["node.kubernetes.io/memory-pressure", "MemoryPressure"],
  ["node.kubernetes.io/pid-pressure", "PIDPressure"],
] as const;

/**
 * The conditions of a Node that report a problem. A pressure taint that outlasts its condition counts too, because it still keeps pods off
 * the Node.
 */
export function problemsOf(node: NodeView | undefined): readonly NodeCondition[] {
  const found = node?.conditions?.filter(isFault) ?? [];
  for (const [key, type] of node?.taints.length ? pressureTaints : []) {
    if (node?.taints.some((taint) => taint.startsWith(key)) && !found.some((one) => one.type === type))
      found.push({ type, reason: `taint ${key}` });
  }
  return found;
}

const rebootMs = 15 * 60_000;

/**
 * Whether a misconfigured machine is probably rebooting. Talos reboots when a boot times out, so a misconfigured machine that has just gone
 * down keeps its diagnosis.
 */
export const isRetryingBoot = ({ now, record }: Symptoms): boolean =>
  record?.os?.misconfiguration !== undefined && !isStarted(record.os) && now - record.os.at < rebootMs;

/** The sign that `signsOf` returns if Talos is unhealthy while the Node is Ready. */
export const talosSign = "talos";

/** The signs that the machine is not serving at this moment. Without a cluster, only the power state can show that. */
export function signsOf(symptoms: Symptoms): string[] {
  const { cluster, node, record, seen } = symptoms;
  if (cluster === "none") return seen.power === "off" ? ["off"] : [];
  const problems = problemsOf(node).map(({ type }) => type);
  if (seen.node !== "ready") return ["not-ready", ...problems];
  const others = [record?.os?.movedTo && "address-changed", lackOfGpus(symptoms) && "gpus-missing", startupTaint(node)];
  return [
    ...problems,
    ...others.filter((sign) => sign !== undefined),
    ...(isTalosSick(record?.os) || isRetryingBoot(symptoms) ? [talosSign] : []),
  ];
}

export const isDown = (symptoms: Symptoms): boolean => signsOf(symptoms).length > 0;
