import { countsGpus } from "#adapters/cluster/port.ts";
import { type Lamp, type MachineStatus, type Tile, type Words, wordFor } from "#adapters/operator/port.ts";
import { guardText, personText, powerFailureText, type RunSummary } from "#events";
import type { VersionsOf } from "../../drift/probes/machine-versions.ts";
import type { Member } from "../../shared/fleet/fleet.ts";
import { expectedGpus, gpuFaultOf, hasGpuDevices, isHealthy, type MachineFacts, missingGpus, statusOf } from "../../shared/fleet/status.ts";
import { judgeFault } from "../../shared/rules/gpus/gpu-verdict.ts";
import { takesItsPods } from "../../shared/rules/out-for-repair.ts";
import type { TraitsById } from "../../shared/rules/traits.ts";
import { drawOf } from "../capacity.ts";
import { downSince } from "../silence.ts";

/** Reads a time in ISO 8601, if there is one. */
export const timeOf = (iso: string | undefined): number | undefined => (iso ? Date.parse(iso) : undefined);

/** A machine as lists and maps show it. A tile has timestamps and no elapsed times, so it changes only when the machine does. */
export function tileOf(
  facts: MachineFacts,
  member: Member,
  drilled: boolean,
  versionsOf: VersionsOf,
  traitsOf: TraitsById,
): Omit<Tile, "trust"> {
  const { load, node, run } = facts;
  const status = statusOf(facts);
  const versions = versionsOf(facts, status);
  const { bmc, mains, name, pool, rack } = member.machine;
  const state = stateIn(words, facts, status, run && (traitsOf(run.function).label ?? run.function));
  const diagnosis = status.diagnosis?.lasting && (state.state === "fault" || state.state === "ready") ? status.diagnosis : undefined;
  return {
    id: name,
    pool,
    rack,
    model: member.power?.bmc?.identity.model,
    system: versions.talos.running ? undefined : node?.osImage || undefined,
    versions,
    lamps: lampsOf(facts, status, member),
    gpus: gpusOf(facts, status),
    pods: status.node === "ready" ? load?.pods.length : undefined,
    watts: drawOf(member),
    bootMs: member.learned.bootMs,
    run: run?.run,
    lost: isLost(status) || undefined,
    outForRepair: status.outForRepair && { ...status.outForRepair, serving: isHealthy(status) && takesItsPods(node) },
    undrilled: (bmc ?? mains) && !drilled ? true : undefined,
    ...state,
    ...(diagnosis && state.state === "ready" && { state: "fault", says: "Unhealthy", since: timeOf(diagnosis.since) }),
    ...(diagnosis && !facts.entry.quarantine && { why: diagnosis.summary }),
  };
}

type State = Pick<Tile, "state" | "says" | "why" | "since" | "trouble">;

/** `label` says what the machine's run does. */
type Wording = Words<(facts: MachineFacts, status: MachineStatus, label: string) => State>;

const stateIn = (wording: Wording, facts: MachineFacts, status: MachineStatus, label = ""): State =>
  wordFor(status, wording)?.(facts, status, label) ?? { state: "unknown", says: "Unknown" };

const isLost = ({ states }: MachineStatus): boolean => states.includes("lost");

/** What a run waits for if a guard holds it back. Every dashboard page already shows who set the freeze and why. */
export function guardWait({ guard, reason }: Pick<RunSummary, "guard" | "reason">): string | undefined {
  if (guard === undefined) return undefined;
  return guard === "freeze" ? "for the end of the freeze" : `for ${guardText(guard, reason)}`;
}

const heldBack = ({ run }: MachineFacts): string | undefined => run && guardWait(run);

function atWork(facts: MachineFacts, _: MachineStatus, label: string): State {
  const why = heldBack(facts);
  return { state: "work", says: why ? "Waiting" : label, why };
}

const ordered =
  (state: Tile["state"], says: string) =>
  ({ entry }: MachineFacts): State => ({ state, says, why: `${personText(entry.by)}: ${entry.why}`, since: timeOf(entry.since) });

const gpuOutOfService = ({ outForRepair: out }: MachineStatus): State | undefined =>
  out?.reason === "gpu" ? { state: "fault", says: "GPU out of service", why: out.text, since: timeOf(out.since) } : undefined;

/** The wording for the machine's own condition, regardless of any run, hold or quarantine. */
const conditions: Wording = {
  asleep: ordered("asleep", "Asleep"),
  "asleep-but-on": ordered("asleep", "Asleep, but on"),
  off: ordered("off", "Off"),
  "out-of-service": ordered("off", "Out of service"),
  "found-off": ({ node, power }) => ({ state: node ? "fault" : "off", says: "Off", since: timeOf(power?.since) }),
  "not-ready": ({ node }) => ({ state: "fault", says: "Not Ready", why: node?.readyReason, since: timeOf(node?.readySince) }),
  "gpu-fault": (facts) => {
    const fault = gpuFaultOf(facts);
    return { state: "fault", says: "GPU fault", why: fault && judgeFault(fault).cause, since: fault?.openedAt };
  },
  "gpu-missing": (facts, status) => {
    const of = expectedGpus(facts);
    return gpuOutOfService(status) ?? { state: "fault", says: "GPU missing", why: `its Node offers ${of - missingGpus(facts)} of ${of}` };
  },
  "bmc-silent": ({ power }) => ({
    state: "fault",
    says: power?.silent?.cause ? `BMC ${powerFailureText(power.silent)}` : "BMC not responding",
    why: power?.silent?.why,
    since: timeOf(power?.silent?.since),
  }),
  cordoned: () => ({ state: "ready", says: "Cordoned" }),
  ready: (_, status) => gpuOutOfService(status) ?? { state: "ready", says: "Ready" },
  on: () => ({ state: "ready", says: "On" }),
  "no-node": () => ({ state: "unknown", says: "No Node" }),
};

const words: Wording = {
  asking: ({ run }, status) => ({ state: "ask", says: isLost(status) ? "Lost, waiting for you" : "Waiting for you", why: run?.reason }),
  quarantined: ({ entry: { quarantine } }) => ({
    state: "fault",
    says: "Quarantined",
    why: quarantine?.reason,
    since: timeOf(quarantine?.since),
  }),
  held: (facts, status) => {
    const { says, state } = stateIn(conditions, facts, status);
    const trouble = isLost(status) ? "Lost" : state === "fault" ? says : undefined;
    // Without tokens, every operator is named “local”, so that name is not shown.
    return { state: "held", says: facts.hold?.by === "local" ? "Held" : `Held by ${facts.hold?.by}`, why: facts.hold?.reason, trouble };
  },
  recovering: atWork,
  lost: (facts) => ({
    state: "lost",
    says: "Lost",
    why: heldBack(facts) ?? facts.incident?.reason,
    since: facts.incident && downSince(facts.incident),
  }),
  working: atWork,
  ...conditions,
};

function lampsOf(facts: MachineFacts, status: MachineStatus, member: Member): Tile["lamps"] {
  const { cluster, load, power } = facts;
  const serves = status.node === "ready";
  const isOff = status.power === "off";
  const bmc = power?.silent ? "bad" : power ? "on" : "unknown";
  const powered = isOff ? unmet(facts, member) : serves || status.power === "on" ? "on" : "unknown";
  const ready = cluster !== "answers" ? "unknown" : serves && !isOff ? "on" : unmet(facts, member);
  const inUse = isOff ? "off" : !load || !serves ? "unknown" : load.pods.length > 0 ? "on" : "off";
  return [bmc, powered, ready, inUse];
}

/** The lamp for a condition that is not met: that may be intended, in progress, or a fault. */
function unmet({ entry, incident, node, run }: MachineFacts, { state }: Member): Lamp {
  if (state === "waking" || (state === "returning" && (!incident || run?.obligations.length))) return "work";
  return entry.want === "off" || !(node ?? incident) ? "off" : "bad";
}

function gpusOf(facts: MachineFacts, { node, power }: MachineStatus): Tile["gpus"] {
  const of = expectedGpus(facts);
  if (of === 0) return undefined;
  if (node !== "ready" || power === "off" || hasGpuDevices(facts)) return { of, missing: 0 };
  const requests = facts.load?.pods.flatMap(({ shape }) => Object.entries(shape.requests));
  const used = requests?.reduce((sum, [name, count]) => sum + (countsGpus(name) ? count : 0), 0);
  return { of, missing: missingGpus(facts), used };
}
