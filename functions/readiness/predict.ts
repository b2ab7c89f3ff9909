import type { Readiness } from "#adapters/operator/port.ts";
import {
  type BucketCopy,
  bucketCopy,
  controllerHealth,
  failedRevival,
  isBroken,
  nodeLost,
  type PowerFailure,
  type ProblemKind,
  pausesIn,
  worstVerdict,
} from "#events";
import { lastEtcdReading } from "../control-plane/records.ts";
import { trustNow } from "../fleet/restrictions.ts";
import { type MachineFacts, shouldServe } from "../fleet/status.ts";
import { isOnTrial, type Trial, trialRecord } from "../fleet/trials.ts";
import type { FleetView } from "../operator/fleet-view.ts";
import type { Objection } from "../operator/preflight.ts";
import { controlPlanesOf } from "../probes/etcd-picture.ts";
import { isCutByOutlets } from "../rules/mains.ts";

/** A guard's objection, or a dependency that has failed. */
interface Obstacle extends Pick<Objection, "reason" | "says"> {
  readonly code: string;
  /** A reading is missing, so the real recovery may find something else. */
  readonly isUnknown?: boolean;
}

const states = { refuse: "blocked", observe: "observe", wait: "blocked", ask: "ask" } as const;
const recovers: Readiness = { state: "recover" };

/** While one of these problems is urgent, this instance recovers no machine. */
const siteWide: readonly ProblemKind[] = ["store", "clock", "kubeconfig", "rbac"];

/**
 * Returns a function that predicts what happens if a machine hangs now. The guards decide, in the order in which a run weighs their
 * verdicts. It adds only what a recovery needs before it can ask them: a watched Node, a BMC that can be read, a cluster that accepts
 * writes, and a machine that other work does not occupy.
 */
export function createPrediction(look: FleetView): (facts: MachineFacts, objections: readonly Objection[]) => Promise<Readiness> {
  const ofSite = readinessOfSite(look);
  const obstacleOf = createObstacles(look);
  let stored: Promise<Stored> | undefined;
  return async (facts, objections) => {
    const { entry, machine, node, power } = facts;
    if (!shouldServe(facts))
      return entry.want === "off" && !entry.asleep
        ? { state: "blocked", code: "off", reason: "it is meant to be off" }
        : { state: "blocked", code: "asleep", reason: "it is asleep" };
    if (ofSite) return ofSite;
    if (!node) return { state: "blocked", code: "no-node", reason: "it has no Node, so Lightsout cannot see whether it hangs" };

    const failure = look.silent.get(machine.name);
    const isUnread = !look.isLive && (machine.bmc ? !power?.bmc && !power?.identityError : machine.mains && !power);
    const ofPower = failure ? failedPower(facts, failure) : isUnread && unreadPower(look);
    // Without a current reading, the identity guard has judged an old one.
    const relevant = objections.filter(({ against, guard }) => against.includes("recovery") && !(ofPower && guard === "identity"));
    stored ??= readStored(look);
    const { ofEtcd, paused, seen } = await stored;
    if (paused) return paused;
    const ofWork = occupiedBy(facts, trialRecord.in(seen, machine.name));
    if (relevant.length === 0 && !ofPower && !ofWork && !ofEtcd) return recovers;
    const obstacles = [ofPower || undefined, ofWork];
    for (const objection of relevant) obstacles.push(await obstacleOf(machine.name, objection));
    const worst = worstVerdict([...obstacles, ofEtcd].filter((obstacle) => obstacle !== undefined));
    return worst ? { state: worst.isUnknown ? "unknown" : states[worst.says], code: worst.code, reason: worst.reason } : recovers;
  };
}

/** What is read once for all machines. */
interface Stored {
  readonly paused: Readiness | undefined;
  readonly ofEtcd: Obstacle | undefined;
  readonly seen: BucketCopy<"seen">;
}

async function readStored({ runtime }: FleetView): Promise<Stored> {
  const alarm = (await lastEtcdReading(runtime))?.lastAlarms[0]?.alarm;
  const reason = `etcd has the alarm ${alarm} and accepts no writes, so no Node can be marked as lost or cordoned`;
  return {
    ofEtcd: alarm && { says: "wait", code: "etcd-alarm", reason },
    paused: await readPaused(runtime),
    seen: await bucketCopy(runtime.picture, "seen"),
  };
}

/** The readiness of all machines while the function that recovers them is paused. */
async function readPaused({ picture, specs }: FleetView["runtime"]): Promise<Readiness | undefined> {
  const pauseOf = await pausesIn(picture);
  const paused = specs.find(({ id, on, own }) => on === nodeLost && own !== "added" && pauseOf(id)?.isPaused);
  return paused && { state: "blocked", code: "paused", reason: `the function ${paused.id} is paused` };
}

/** Why no new recovery would start for this machine now. */
function occupiedBy({ incident, now, run }: MachineFacts, trial: Trial | undefined): Obstacle | undefined {
  if (incident) return { says: "wait", code: "lost", reason: "it has already failed, and is not back in service yet" };
  if (run?.status === "parked")
    return { says: "wait", code: "parked", reason: `its ${run.function} run is paused until you report the outcome` };
  if (!isOnTrial(trial, now)) return undefined;
  return { says: "wait", code: "trial", reason: "a recovery would wait until its configuration trial has ended" };
}

/** The readiness of all machines, if a loss would not even start a recovery. */
function readinessOfSite({ nodes, ports, runtime }: FleetView): Readiness | undefined {
  const problem = runtime.localProblems.all().find(({ kind, severity }) => severity === "urgent" && siteWide.includes(kind));
  if (problem) return { state: "blocked", code: problem.kind, reason: problem.what };
  if (ports.cluster.absent)
    return { state: "blocked", code: "no-cluster", reason: "no cluster is configured, so failures are not detected" };
  if (!runtime.specs.some(({ on }) => on.type === nodeLost.type))
    return { state: "blocked", code: "no-function", reason: "no function handles node-lost" };
  if (!nodes) return { state: "unknown", code: "cluster", reason: "the Kubernetes API cannot be read" };
  // Another instance may still detect a loss.
  const broken = controllerHealth(runtime).find((health) => health.name === "recovery" && isBroken(health));
  return broken && { state: "unknown", code: "controller", reason: `Lightsout cannot ${broken.task}` };
}

function failedPower({ entry, machine, power }: MachineFacts, { cause, why }: PowerFailure): Obstacle {
  const code = `bmc-${cause ?? "unreachable"}`;
  // If a BMC fails, the recovery asks for approval to use the outlets, unless that was tried already.
  if (machine.mains && !isCutByOutlets(machine) && !failedRevival(entry, power)) return { says: "ask", code, reason: why };
  return { says: "wait", code, reason: why, isUnknown: cause !== "login" && cause !== "certificate" };
}

const unreadPower = ({ isStale, readAt }: FleetView): Obstacle =>
  isStale
    ? { says: "wait", code: "stale", reason: `power states were last read at ${readAt}`, isUnknown: true }
    : { says: "wait", code: "unread", reason: "its power state and identity have not been read yet", isUnknown: true };

/** Returns a function that gives an objection the code of its cause, where one guard has several. */
function createObstacles({ ports, runtime }: FleetView): (machine: string, objection: Objection) => Promise<Obstacle> {
  const isSmall = controlPlanesOf(ports).length <= 2;
  const talosconfig = runtime.localProblems.all().find(({ kind }) => kind === "talosconfig");
  return async (machine, { guard, code = guard, reason, says }) => {
    if (code === "unchecked") return { says, code, reason: `${guard}: ${reason}`, isUnknown: true };
    // The guard's own text is about a machine that is really lost, and offers to power-cycle it.
    if (guard === "burst")
      return { says, code, reason: "other machines stopped responding recently, and the failures might share a cause" };
    if (guard === "identity") return { says, code: says === "ask" ? "identity-unverified" : guard, reason };
    if (guard === "trust" && says === "ask" && (await trustNow(machine, runtime.settings, ports.inventory)).set === "auto")
      return { says, code: (await runtime.settings.drill(machine)) ? "drill-lapsed" : "undrilled", reason };
    if (guard !== "quorum") return { says, code, reason };
    if (says !== "wait") return { says, code: says === "refuse" ? "role" : "no-etcd-access", reason };
    if (talosconfig) return { says, code: talosconfig.kind, reason: `${reason}. ${talosconfig.what}` };
    return { says, code: isSmall ? "few-control-planes" : code, reason };
  };
}
