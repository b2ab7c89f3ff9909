import { countsGpus, type NodeView } from "#adapters/cluster/port.ts";
import type { Lamp, Tile } from "#adapters/operator/port.ts";
import type { NodeLoad } from "#adapters/scheduling/port.ts";
import { type Hold, type Incident, type MachineGpus, openFaults, type RunSummary } from "#events";
import { judgeFault, needsRepair } from "../../rules/gpu-verdict.ts";
import { type Member, waitsForPerson } from "../../scaling/fleet.ts";
import { drawOf } from "../capacity.ts";

/** What is known about one machine. */
export interface MachineFacts {
  readonly member: Member;
  readonly cluster: "answers" | "silent" | "none";
  readonly node: NodeView | undefined;
  readonly load: NodeLoad | undefined;
  /** Only an open one. */
  readonly incident: Incident | undefined;
  readonly hold: Pick<Hold, "by" | "reason"> | undefined;
  readonly run: RunSummary | undefined;
  readonly drilled: boolean;
  readonly gpus: MachineGpus | undefined;
}

/** Reads a time in ISO 8601, if there is one. */
export const timeOf = (iso: string | undefined): number | undefined => (iso ? Date.parse(iso) : undefined);

/** A machine as lists and maps show it. It holds no age, so it changes only when the machine does. */
export function tileOf(facts: MachineFacts): Tile {
  const { drilled, incident, load, member, node, run } = facts;
  const { bmc, mains, name, pool, rack } = member.machine;
  return {
    id: name,
    pool,
    rack,
    model: member.power?.bmc?.identity.model,
    system: node?.osImage,
    lamps: [reachable(facts), powered(facts), ready(facts), inUse(facts)],
    gpus: gpusOf(facts),
    pods: serves(facts) ? load?.pods.length : undefined,
    watts: drawOf(member),
    bootMs: member.learned.bootMs,
    run: run?.run,
    lost: incident && true,
    undrilled: (bmc ?? mains) && !drilled ? true : undefined,
    ...(handled(facts) ?? condition(facts)),
  };
}

type State = Pick<Tile, "state" | "says" | "why" | "since" | "trouble">;

const doing: Readonly<Record<string, string>> = {
  "node-lost": "Recovering",
  recover: "Recovering",
  "gpu-repair": "Repairing a GPU",
  "gpu-repair-now": "Repairing a GPU",
  "reboot-request": "Restarting",
  "power-cycle": "Restarting",
  "power-on": "Starting",
  "power-off": "Stopping",
  wake: "Waking",
  sleep: "Going to sleep",
  upgrade: "Upgrading",
  rebuild: "Rebuilding",
  install: "Installing",
  drill: "In a drill",
  revive: "Reviving its BMC",
};

/** The state of a machine that has an open run, a quarantine, a hold or an incident. */
function handled(facts: MachineFacts): State | undefined {
  const { hold, incident, member, run } = facts;
  const { quarantine } = member.entry;
  if (run && waitsForPerson(run)) return { state: "ask", says: incident ? "Lost, asks you" : "Asks you", why: run.reason };
  if (quarantine) return { state: "fault", says: "Quarantined", why: quarantine.reason, since: timeOf(quarantine.since) };
  if (hold) return { state: "held", says: `Held by ${hold.by}`, why: hold.reason, trouble: troubleOf(facts) };
  const heldBack = run?.guard === undefined ? undefined : run.reason;
  if (incident && (heldBack || !run?.obligations.length))
    return { state: "lost", says: "Lost", why: heldBack ?? incident.reason, since: incident.openedAt };
  return run && { state: "work", says: heldBack ? "Waits" : (doing[run.function] ?? run.function), why: heldBack };
}

function troubleOf(facts: MachineFacts): string | undefined {
  if (facts.incident) return "Lost";
  const { says, state } = condition(facts);
  return state === "fault" ? says : undefined;
}

function condition(facts: MachineFacts): State {
  const { cluster, member, node } = facts;
  const { entry, power } = member;
  if (entry.want === "off") {
    const about = { why: `${entry.by}: ${entry.why}`, since: timeOf(entry.since) };
    if (entry.asleep) return { state: "asleep", says: "Asleep", ...about };
    return { state: "off", says: isOff(facts) ? "Off" : "Out of service", ...about };
  }
  if (isOff(facts)) return { state: node ? "fault" : "off", says: "Off", since: timeOf(power?.since) };
  if (node && !serves(facts)) return { state: "fault", says: "Not Ready", why: node.readyReason, since: timeOf(node.readySince) };
  const fault = openFaults(facts.gpus).find((one) => needsRepair(judgeFault(one)));
  if (fault) return { state: "fault", says: "GPU fault", why: judgeFault(fault).cause, since: fault.openedAt };
  const gpus = gpusOf(facts);
  if (gpus?.missing) return { state: "fault", says: "GPU missing", why: `its Node offers ${gpus.of - gpus.missing} of ${gpus.of}` };
  if (power?.silent) return { state: "fault", says: "BMC silent", why: power.silent.why, since: timeOf(power.silent.since) };
  if (node) return { state: "ready", says: node.unschedulable ? "Cordoned" : "Ready" };
  if (cluster === "none") return power?.state ? { state: "ready", says: "On" } : { state: "unknown", says: "Unknown" };
  return { state: "unknown", says: cluster === "silent" ? "Unknown" : "No Node" };
}

const serves = ({ node }: MachineFacts) => node?.ready === "true";

/** A BMC is read only every minute or so. If the Node has become Ready since the BMC read off, the machine is on. */
function isOff(facts: MachineFacts): boolean {
  const { power } = facts.member;
  if (power?.state !== "off" || power.silent || (power.unproven && facts.member.entry.want !== "off")) return false;
  return !(serves(facts) && (timeOf(facts.node?.readySince) ?? 0) > (timeOf(power.since) ?? 0));
}

/** The lamp for a condition that is not met: that may be intended, in progress, or a fault. */
function no({ incident, member, node, run }: MachineFacts): Lamp {
  if (member.state === "waking" || (member.state === "returning" && (!incident || run?.obligations.length))) return "work";
  return member.entry.want === "off" || !(node ?? incident) ? "off" : "bad";
}

function reachable(facts: MachineFacts): Lamp {
  const { power } = facts.member;
  if (power?.silent) return "bad";
  return power?.state || serves(facts) ? "on" : "unknown";
}

function powered(facts: MachineFacts): Lamp {
  const { power } = facts.member;
  if (isOff(facts)) return no(facts);
  return serves(facts) || (power?.state === "on" && !power.silent) ? "on" : "unknown";
}

function ready(facts: MachineFacts): Lamp {
  if (facts.cluster !== "answers") return "unknown";
  return serves(facts) && !isOff(facts) ? "on" : no(facts);
}

function inUse(facts: MachineFacts): Lamp {
  if (isOff(facts)) return "off";
  if (!facts.load || !serves(facts)) return "unknown";
  return facts.load.pods.length > 0 ? "on" : "off";
}

function gpusOf(facts: MachineFacts): Tile["gpus"] {
  const { load, member, node } = facts;
  const of = Math.max(member.machine.gpus, node?.gpus.capacity ?? 0);
  if (of === 0) return undefined;
  // A Node that hands its GPUs out as devices does not count them among its resources.
  if (!node || ready(facts) !== "on" || load?.template.room.devices.length || facts.gpus?.byDra) return { of, missing: 0 };
  const requests = load?.pods.flatMap(({ shape }) => Object.entries(shape.requests));
  const used = requests?.reduce((sum, [name, count]) => sum + (countsGpus(name) ? count : 0), 0);
  return { of, missing: Math.max(0, of - node.gpus.allocatable), used };
}
