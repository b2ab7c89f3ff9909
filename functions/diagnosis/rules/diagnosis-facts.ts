import { isStartupTaint, keepsGpuPodsOff, type NodeCondition, type NodeView } from "#adapters/cluster/port.ts";
import type { Machine } from "#adapters/inventory/port.ts";
import type { MachineStatus } from "#adapters/operator/port.ts";
import type { TalosPresence } from "#adapters/os/port.ts";
import type { LogEntry } from "#adapters/power/port.ts";
import type { PartFault } from "#events";
import type { Baseline } from "../../baseline/rules/baseline.ts";
import { firstBaseline, learnedGpus, type StoredGpuCount } from "../../baseline/rules/gpus.ts";
import type { RepairRecord } from "../../repair/rules/repair.ts";
import { isStarted, isTalosSick, type Misconfiguration, type TalosHealth } from "../../rules/talos-health.ts";

// What a diagnosis rests on. Times are milliseconds since the epoch.

/** A change of a machine's configuration. Without a run, `at` is when Lightsout detected it. */
export interface ConfigChange {
  readonly at: number;
  readonly run?: string;
}

/** What the operating system of a machine has answered. */
export interface OsReading extends Partial<TalosHealth> {
  /** When it first answered like this. */
  readonly at: number;
  /** Absent without a talosconfig or an address. */
  readonly talos?: TalosPresence["is"];
  readonly wrongDate?: NonNullable<TalosPresence["wrongDate"]>;
  /** Kept until a complete reading no longer shows it. `isDeclared`: Lightsout renders the machine's configuration. */
  readonly misconfiguration?: Misconfiguration & { readonly isDeclared: boolean };
  /** Only if Talos is sick or misconfigured. */
  readonly lastChange?: ConfigChange;
  /** Why Talos could not be read, although it answers. */
  readonly unread?: { readonly why: string; readonly isExpired: boolean };
  /** Which ports answer. Absent if no address is known. */
  readonly answering?: readonly ("kubelet" | "talos")[];
  /** It refuses connections, as a kernel does that still runs. Only noted where no Talos is expected to answer. */
  readonly refuses?: true;
  /** Its Node reports these addresses, while its Talos is not found at the one in the inventory. */
  readonly movedTo?: readonly string[];
}

/** What the BMC of a machine has answered. */
export interface BmcReading {
  readonly at: number;
  readonly faults: readonly PartFault[];
  /** The last telling lines of its log, the newest last. */
  readonly log: readonly LogEntry[];
}

/** From the first moment at which a machine does not serve, until it has served for a while. */
export interface Trouble {
  readonly since: number;
  /** It began while a run worked on the machine, and has been neither a loss nor a matter for a repair. So it ends with the outage. */
  readonly isPlanned?: true;
  /** Set while it does not serve. */
  readonly downSince?: number;
  /** Since when it has had each of its `signsOf`. A new one has a cause of its own, which may pass. */
  readonly signs?: Readonly<Record<string, number>>;
  /** Its Node has not been Ready at some time since `downSince`. */
  readonly wasUnready?: true;
  /** Set while it serves again. */
  readonly servingSince?: number;
  /** When a new boot was last seen. */
  readonly bootedAt?: number;
  /** What its kubelet last gave as the reason for not being Ready. */
  readonly said?: { readonly at: number; readonly text: string };
  /** A Ready Node of no machine that has this machine's uuid. */
  readonly twin?: string;
  readonly bmc?: BmcReading;
  /** The kernel's last lines about network links. Read only if the machine keeps falling silent. */
  readonly linkLog?: { readonly at: number; readonly lines: readonly string[] };
}

/** What is remembered of a machine. One that has no recent trouble has no record. */
export interface HealthRecord {
  readonly machine: string;
  readonly trouble?: Trouble;
  /** The `since` of a trouble that a repair had not ended when the machine fell asleep. If it wakes sick, that trouble goes on. */
  readonly sleptWith?: number;
  readonly os?: OsReading;
  /** The last boot ids, and when the newest was first seen. */
  readonly boots?: { readonly ids: readonly string[]; readonly at: number };
  /** When it stopped serving, and when it restarted, without a run or a hold that explains it. */
  readonly outages?: readonly number[];
  readonly restarts?: readonly number[];
  /** Those of `outages` in which the kubelet stopped reporting, and was not found to have failed. */
  readonly silences?: readonly number[];
  /** Only earlier releases write it. The first baseline starts from it. */
  readonly gpus?: StoredGpuCount;
  /** How many cards the DRA driver offers in this boot. */
  readonly draGpus?: number;
}

/** All that the rules see of a machine. */
export interface Symptoms {
  readonly now: number;
  readonly machine: Machine;
  readonly cluster: "answers" | "silent" | "none";
  readonly node: NodeView | undefined;
  readonly seen: Pick<MachineStatus, "node" | "power">;
  readonly record: HealthRecord | undefined;
  readonly baseline?: Baseline | undefined;
  /** Its GPUs are known to be handed out as devices, which a Node does not count. */
  readonly hasGpuDevices: boolean;
  readonly isLost: boolean;
  /** What repairs have tried, and whether they can ask Talos. */
  readonly repairs?: RepairRecord | undefined;
  readonly hasTalos?: boolean | undefined;
  /** What would keep an order from being carried out now. */
  readonly barred: "quarantined" | "held" | "frozen" | "observed" | undefined;
  /** The run that works on it or waits to. */
  readonly run: string | undefined;
  /** That run is a recovery, and waits for nobody's answer. */
  readonly isRecovering?: boolean;
}

/** The id of the cause that a trouble stands for. */
export const causeOf = (machine: string, { since }: Trouble): string => `${machine}@${new Date(since).toISOString()}`;

/** How many GPUs a Ready Node offers and should offer, if it offers fewer. One that takes no GPU pods needs none. */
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
  const [offered, expected] = [allocatable + byDra, Math.max(machine.gpus, capacity, had)];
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

/** True is good for some conditions, such as `EtcdIsVoter` or `KernelReady`, and only announces something for others. */
const badIfTrue = /Pressure$|Unavailable$|Unhealthy$|Problem|Error|Fail|Deadlock|Corrupt|Read[Oo]nly|^Frequent|^XfsShutdown$/;
/** Faults of node-problem-detector and NVSentinel whose names do not show that. */
const knownFaults = ["DiskBadBlock", "InfiniBandStateCheck", "EthernetStateCheck", "MultipleRemediations"];

/** NVSentinel gives every fault this reason, whatever a site calls the check. */
const isFault = ({ reason, type }: NodeCondition): boolean =>
  reason === `${type}IsNotHealthy` || knownFaults.includes(type) || (badIfTrue.test(type) && !/^No[A-Z]/.test(type));

/** The taints with which Kubernetes keeps pods off a Node under pressure. */
const pressureTaints = [
  ["node.kubernetes.io/disk-pressure", "DiskPressure"],
  ["node.kubernetes.io/memory-pressure", "MemoryPressure"],
  ["node.kubernetes.io/pid-pressure", "PIDPressure"],
] as const;

/** The conditions of a Node that name a problem. A taint that outlasts its condition keeps pods off all the same. */
export function problemsOf(node: NodeView | undefined): readonly NodeCondition[] {
  const found = node?.conditions?.filter(isFault) ?? [];
  for (const [key, type] of node?.taints.length ? pressureTaints : []) {
    if (node?.taints.some((taint) => taint.startsWith(key)) && !found.some((one) => one.type === type))
      found.push({ type, reason: `taint ${key}` });
  }
  return found;
}

const rebootMs = 15 * 60_000;

/** Talos reboots when a boot times out. So a misconfigured machine that has just gone down still has the same cause. */
export const isRetryingBoot = ({ now, record }: Symptoms): boolean =>
  record?.os?.misconfiguration !== undefined && !isStarted(record.os) && now - record.os.at < rebootMs;

/** The sign of a sick Talos under a Ready Node. */
export const talosSign = "talos";

/** What shows that the machine fails to serve at this moment. Without a cluster, only its power tells. */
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
