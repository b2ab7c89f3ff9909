import { cordonedByUs, hasEvictionCordon, isForgotten, type NodeView } from "#adapters/cluster/port.ts";
import type { Machine } from "#adapters/inventory/port.ts";
import { type MachineStatus, type StatusState, statusStates } from "#adapters/operator/port.ts";
import type { NodeLoad } from "#adapters/scheduling/port.ts";
import {
  builtinTypeOf,
  type Claim,
  type GpuFault,
  type Hold,
  type Incident,
  isRecovery,
  type LedgerEntry,
  type MachineGpus,
  type Obligation,
  openFaults,
  type PowerSeen,
  type RunSummary,
} from "#events";
import { diagnose } from "../diagnosis/rules/diagnosis.ts";
import type { HealthRecord, Symptoms } from "../diagnosis/rules/diagnosis-facts.ts";
import { judgeFault, needsRepair } from "../gpus/rules/gpu-verdict.ts";
import { type MachineState, waitsForPerson } from "./fleet.ts";

/** What the fleet picture knows of one machine. */
export interface MachineFacts extends Pick<Symptoms, "baseline" | "repairs" | "hasTalos"> {
  readonly now: number;
  readonly machine: Machine;
  readonly entry: LedgerEntry;
  /** The last reading, corrected by `latestPower`. */
  readonly power: PowerSeen | undefined;
  /** What was found out just now, or what a person attests. It counts before `power`. */
  readonly asked: MachineStatus["power"] | undefined;
  readonly cluster: "answers" | "silent" | "none";
  readonly node: NodeView | undefined;
  readonly load: NodeLoad | undefined;
  /** Only an open one. */
  readonly incident: Incident | undefined;
  readonly hold: Pick<Hold, "by" | "reason"> | undefined;
  /** The open run that waits for a person, or else one that can act. */
  readonly run: RunSummary | undefined;
  /** What the scaler makes of the runs that switch it and of its planned wake; absent if it has neither. */
  readonly phase: MachineState | undefined;
  readonly left: readonly Mark[];
  readonly gpus: MachineGpus | undefined;
  /** What is remembered of its troubles. */
  readonly health?: HealthRecord | undefined;
  /** Set while everything is frozen, or its trust is `observe`. */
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
  return diagnosis ? { ...status, diagnosis } : status;
}

/** Whether nobody has ordered it off, and it does not sleep. */
export const shouldServe = (facts: MachineFacts): boolean => facts.entry.want !== "off" && !sleeps(facts);

/** Whether its run is a recovery that waits for nobody's answer. */
export const isRecovering = ({ run }: MachineFacts): boolean =>
  run !== undefined && isRecovery(builtinTypeOf(run.event)) && !waitsForPerson(run);

/** What the rules of diagnoses see of a machine. */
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
  };
}

type Rule = (facts: MachineFacts, seen: Pick<MachineStatus, "node" | "power">) => boolean;

const sleeps = ({ entry, phase }: MachineFacts): boolean => entry.asleep === true || phase === "asleep";
const isOrderedOff = ({ entry }: MachineFacts): boolean => entry.want === "off" && !entry.asleep;

/** An incident is closed a moment after its Node is back. */
const isLost: Rule = ({ entry, incident, node }, seen) =>
  incident !== undefined && entry.want !== "off" && !(seen.node === "ready" && Date.parse(node?.readySince ?? "") > incident.openedAt);

/** When each state holds. Their order is that of `statusStates`. */
const rules: Readonly<Record<StatusState, Rule>> = {
  asking: ({ run }) => waitsForPerson(run),
  quarantined: ({ entry }) => entry.quarantine !== undefined,
  held: ({ hold }) => hold !== undefined,
  recovering: (facts, seen) => isLost(facts, seen) && facts.run?.guard === undefined && Boolean(facts.run?.obligations.length),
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
  // Silence is all that some machines can show for a shutdown that was asked of them.
  if (!power?.state || power.silent || (power.unproven && entry.want !== "off")) return "unknown";
  return power.state;
}

/** Kubernetes calls a Node Ready for about a minute after its power has gone. One that stays Ready for longer does report. */
export const noticedMs = 2 * 60_000;

const nodeStates = { true: "ready", false: "not-ready", unknown: "silent", missing: "unreported" } as const;

function nodeOf({ cluster, node, now, power: last }: MachineFacts, power: MachineStatus["power"]): MachineStatus["node"] {
  if (!node) return cluster === "silent" ? "unknown" : "absent";
  const hasJustGoneOff = power === "off" && last?.state === "off" && now - Date.parse(last.since ?? "") < noticedMs;
  return hasJustGoneOff && node.ready === "true" ? "silent" : nodeStates[node.ready];
}

/** The first open fault of its GPUs that needs a repair. */
export const gpuFaultOf = ({ gpus }: MachineFacts): GpuFault | undefined =>
  gpus && openFaults(gpus).find((fault) => needsRepair(judgeFault(fault)));

/** How many GPUs it should offer. */
export const expectedGpus = ({ machine, node }: MachineFacts): number => Math.max(machine.gpus, node?.gpus.capacity ?? 0);

/** A Node that hands its GPUs out as devices does not count them among its resources. */
export const hasGpuDevices = ({ gpus, load }: MachineFacts): boolean => Boolean(load?.template.room.devices.length || gpus?.byDra);

/** How many GPUs its Node does not offer. */
export const missingGpus = (facts: MachineFacts): number =>
  hasGpuDevices(facts) ? 0 : Math.max(0, expectedGpus(facts) - (facts.node?.gpus.allocatable ?? 0));

/** Something that a run left on a machine, with the command that undoes it. */
export type Mark = Pick<Obligation, "kind" | "undo"> & { readonly run: string };

/** What runs left on a machine that no run has claimed. Empty for a machine that is meant to be off, because it may keep these marks. */
export function marksLeft(node: NodeView | undefined, entry: LedgerEntry, holder: Claim | undefined, site: string): Mark[] {
  const { left, want } = entry;
  if (holder || want === "off") return [];
  const marks = left ? left.obligations.map(({ kind, undo }) => ({ kind, undo, run: left.run })) : [];
  const run = node && isForgotten(entry, holder) && !hasEvictionCordon(node, site) ? cordonedByUs(node, site) : undefined;
  return run === undefined ? marks : [{ kind: "cordon", undo: `kubectl uncordon ${node?.name}`, run }, ...marks];
}
