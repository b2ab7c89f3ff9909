import { cordonedByUs, hasEvictionCordon, isForgotten, type NodeView } from "#adapters/cluster/port.ts";
import type { Machine } from "#adapters/inventory/port.ts";
import { type MachineStatus, type StatusState, statusStates } from "#adapters/operator/port.ts";
import type { NodeLoad } from "#adapters/scheduling/port.ts";
import {
  builtinTypeOf,
  type Claim,
  type GpuFault,
  type Incident,
  isRecovery,
  isRestarting,
  type LedgerEntry,
  leaveOffText,
  manualFenceText,
  type Obligation,
  openFaults,
  type PowerSeen,
  type RunSummary,
  silentHostOf,
  vmFenceText,
} from "#events";
import { diagnose } from "../rules/diagnosis/diagnosis.ts";
import type { HealthRecord, Symptoms } from "../rules/diagnosis/facts.ts";
import { judgeFault, needsRepair } from "../rules/gpus/gpu-verdict.ts";
import { outForRepairOf, type RepairFacts } from "../rules/out-for-repair.ts";
import type { OutOfReach } from "../rules/recovery/preconditions.ts";
import { type MachineState, waitsForPerson } from "./fleet.ts";

/** What the fleet picture knows of one machine. */
export interface MachineFacts extends RepairFacts, Pick<Symptoms, "baseline" | "isAttested" | "repairs" | "hasTalos"> {
  readonly now: number;
  readonly machine: Machine;
  /** The last reading, corrected by `latestPower`. */
  readonly power: PowerSeen | undefined;
  /** A power state that was just read, or that an operator attests. It takes priority over `power`. */
  readonly asked: MachineStatus["power"] | undefined;
  readonly cluster: "answers" | "silent" | "none";
  readonly load: NodeLoad | undefined;
  /** The machine's incident, if it is open. */
  readonly incident: Incident | undefined;
  /** The open run that waits for an operator, or else an open run whose function can act. */
  readonly run: RunSummary | undefined;
  /** The machine's state for scaling; absent unless a run is changing its power or a wake is planned. */
  readonly phase: MachineState | undefined;
  readonly left: readonly Mark[];
  /** The stored record of the machine's health problems. */
  readonly health?: HealthRecord | undefined;
  readonly outOfReach?: OutOfReach | undefined;
  /** Set during a freeze, or while the machine's trust is `observe`. */
  readonly restraint?: "frozen" | "observed" | undefined;
}

/** Derives the status of a machine. Reads nothing. */
export function statusOf(facts: MachineFacts): MachineStatus {
  const power = powerOf(facts);
  const seen = { power, node: nodeOf(facts, power) };
  const states: StatusState[] = [];
  for (const { holds, state } of ranked) if (holds(facts, seen)) states.push(state);
  const status = { state: states[0] ?? "unknown", states, power, node: seen.node, left: facts.left.map(({ kind }) => kind) };
  const diagnosis = facts.health?.trouble && shouldServe(facts) ? diagnose(symptomsOf(facts)) : undefined;
  const outForRepair = outForRepairOf(facts);
  return { ...status, ...(diagnosis && { diagnosis }), ...(outForRepair && { outForRepair }) };
}

/** Whether the Node is Ready, and has no lasting fault. */
export const isHealthy = ({ diagnosis, node }: MachineStatus): boolean => node === "ready" && !diagnosis?.lasting;

/** Whether the machine is expected to serve: it is neither meant to be off nor asleep. */
export const shouldServe = (facts: MachineFacts): boolean => facts.entry.want !== "off" && !sleeps(facts);

/** Whether the machine's run is a recovery that is not waiting for an operator. */
export const isRecovering = ({ run }: MachineFacts): boolean =>
  run !== undefined && isRecovery(builtinTypeOf(run.event)) && !waitsForPerson(run);

/** The facts about a machine that the diagnosis rules use. */
export function symptomsOf(facts: MachineFacts): Symptoms {
  const { cluster, hasTalos, health, machine, node, now, repairs } = facts;
  const power = powerOf(facts);
  const seen = { power, node: nodeOf(facts, power) };
  return {
    now,
    machine,
    cluster,
    node,
    seen,
    record: health,
    baseline: facts.baseline,
    repairs,
    hasTalos,
    hasGpuDevices: hasGpuDevices(facts),
    isLost: isLost(facts, seen),
    barred: facts.entry.quarantine ? "quarantined" : facts.hold ? "held" : facts.restraint,
    run: facts.run?.run,
    isRecovering: isRecovering(facts),
    isRestarting: facts.run !== undefined && isRestarting(facts.run),
    isAttested: facts.isAttested === true,
    manualStep: manualStepOf(facts),
  };
}

function manualStepOf({ incident, isAttested, machine: { name }, power }: MachineFacts): string | undefined {
  const host = silentHostOf(power);
  if (incident?.manualFence && host) return vmFenceText(name, host.machine ?? host.name, incident.manualFence.stage);
  if (incident?.manualFence) return manualFenceText(name, incident.manualFence).manual;
  return isAttested ? leaveOffText(name) : undefined;
}

type Rule = (facts: MachineFacts, seen: Pick<MachineStatus, "node" | "power">) => boolean;

const sleeps = ({ entry, phase }: MachineFacts): boolean => entry.asleep === true || phase === "asleep";
const isOrderedOff = ({ entry }: MachineFacts): boolean => entry.want === "off" && !entry.asleep;

/**
 * An incident is closed a moment after the Node is back, so a Node that became Ready after the incident opened no longer counts as lost.
 */
const isLost: Rule = ({ entry, incident, node }, seen) =>
  incident !== undefined && entry.want !== "off" && !(seen.node === "ready" && Date.parse(node?.readySince ?? "") > incident.openedAt);

/** When each state holds. Their order is that of `statusStates`. */
const rules: Readonly<Record<StatusState, Rule>> = {
  asking: ({ run }) => waitsForPerson(run),
  quarantined: ({ entry }) => entry.quarantine !== undefined,
  held: ({ hold }) => hold !== undefined,
  recovering: (facts, seen) =>
    isLost(facts, seen) && (facts.run?.guard ?? facts.run?.stalled) === undefined && Boolean(facts.run?.obligations.length),
  lost: isLost,
  waking: ({ phase }) => phase === "waking",
  leaving: ({ phase }) => phase === "leaving",
  working: ({ run }) => run !== undefined,
  asleep: (facts, { power }) => sleeps(facts) && power !== "on",
  "asleep-but-on": (facts, { power }) => sleeps(facts) && power === "on",
  off: (facts, { power }) => isOrderedOff(facts) && power === "off",
  "out-of-service": (facts, { power }) => isOrderedOff(facts) && power !== "off",
  "found-off": (facts, { power }) => power === "off" && facts.entry.want !== "off" && !sleeps(facts),
  "not-ready": (facts, { node }) => facts.node !== undefined && node !== "ready",
  "gpu-fault": (facts) => gpuFaultOf(facts) !== undefined,
  "gpu-missing": (facts, { node }) => node === "ready" && missingGpus(facts) > 0,
  "bmc-silent": ({ power }) => power?.silent !== undefined,
  marked: ({ left }, { node }) => node === "ready" && left.length > 0,
  cordoned: (facts, { node }) => node === "ready" && facts.node?.unschedulable === true,
  ready: (_, { node }) => node === "ready",
  on: ({ cluster }, { power }) => cluster === "none" && power === "on",
  "no-node": ({ cluster, node }) => cluster === "answers" && node === undefined,
  unknown: ({ cluster }) => cluster !== "answers",
};

const ranked = statusStates.map((state) => ({ state, holds: rules[state] }));

function powerOf({ asked, entry, power }: MachineFacts): MachineStatus["power"] {
  if (asked) return asked;
  // Some machines can confirm a shutdown only by no longer responding. Such an unproven reading counts only if the machine is meant to be
  // off.
  if (!power?.state || power.silent || (power.unproven && entry.want !== "off")) return "unknown";
  return power.state;
}

/**
 * Kubernetes shows a Node as Ready for about a minute after it loses power. If a Node stays Ready longer than this, its kubelet is running.
 */
export const noticedMs = 2 * 60_000;

const nodeStates = { true: "ready", false: "not-ready", unknown: "silent", missing: "unreported" } as const;

function nodeOf({ cluster, node, now, power: last }: MachineFacts, power: MachineStatus["power"]): MachineStatus["node"] {
  if (!node) return cluster === "silent" ? "unknown" : "absent";
  const hasJustGoneOff = power === "off" && last?.state === "off" && now - Date.parse(last.since ?? "") < noticedMs;
  return hasJustGoneOff && node.ready === "true" ? "silent" : nodeStates[node.ready];
}

/** The machine's first open GPU fault that needs a repair. */
export const gpuFaultOf = ({ gpus }: MachineFacts): GpuFault | undefined =>
  gpus && openFaults(gpus).find((fault) => needsRepair(judgeFault(fault)));

/** How many GPUs the machine should offer. */
export const expectedGpus = ({ machine, node }: MachineFacts): number => Math.max(machine.gpus, node?.gpus.capacity ?? 0);

/** Whether the Node offers its GPUs as DRA devices. Such a Node does not list them among its resources. */
export const hasGpuDevices = ({ gpus, load }: MachineFacts): boolean => Boolean(load?.template.room.devices.length || gpus?.byDra);

/** How many of the expected GPUs the machine's Node does not offer. */
export const missingGpus = (facts: MachineFacts): number =>
  hasGpuDevices(facts) ? 0 : Math.max(0, expectedGpus(facts) - (facts.node?.gpus.allocatable ?? 0));

/** Something that a run left on a machine, with the command that undoes it. */
export type Mark = Pick<Obligation, "kind" | "undo"> & { readonly run: string };

/**
 * The marks that earlier runs left on a machine. Empty while a run claims the machine, and for a machine that is meant to be off, which may
 * keep its marks.
 */
export function marksLeft(node: NodeView | undefined, entry: LedgerEntry, holder: Claim | undefined, site: string): Mark[] {
  const { left, want } = entry;
  if (holder || want === "off") return [];
  const marks = left ? left.obligations.map(({ kind, undo }) => ({ kind, undo, run: left.run })) : [];
  const run = node && isForgotten(entry, holder) && !hasEvictionCordon(node, site) ? cordonedByUs(node, site) : undefined;
  return run === undefined ? marks : [{ kind: "cordon", undo: `kubectl uncordon ${node?.name}`, run }, ...marks];
}
