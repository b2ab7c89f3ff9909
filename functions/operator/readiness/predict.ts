import type { Readiness } from "#adapters/operator/port.ts";
import {
  type BucketCopy,
  bucketCopy,
  controllerHealth,
  createStorms,
  type Fault,
  failedRevival,
  healthyRecord,
  isBroken,
  isDistrusted,
  type PowerFailure,
  pausesIn,
  readAccepted,
  standingLeftOff,
  worstVerdict,
} from "#events";
import { faultOf, selfHostedBy } from "../../monitoring/dependencies/records.ts";
import type { Role } from "../../monitoring/dependencies/rules/find.ts";
import { faultsRecord, isUnusable } from "../../monitoring/supervision/records.ts";
import { whyApiIsUnstable } from "../../recovery/controllers/unstable-api.ts";
import { isSilentUnnoticed } from "../../shared/fleet/leases.ts";
import { type MachineFacts, shouldServe, statusOf } from "../../shared/fleet/status.ts";
import { isOnTrial, trialRecord } from "../../shared/fleet/trials.ts";
import { controlPlanesOf } from "../../shared/probes/etcd-picture.ts";
import { lastEtcdReading } from "../../shared/records/control-plane.ts";
import { causeOf } from "../../shared/rules/diagnosis/facts.ts";
import { isCutByOutlets } from "../../shared/rules/mains.ts";
import { hindranceOfDiagnosis, hindranceOfReach, withoutAddress } from "../../shared/rules/recovery/preconditions.ts";
import { attemptsFor, isOwnPowerCycle } from "../../shared/rules/repair.ts";
import { fleet } from "../../shared/rules/storms.ts";
import type { FleetView } from "../fleet-view.ts";
import type { Objection } from "../preflight.ts";
import { type RecoveryPath, recoveryPathsIn } from "../recovery-path.ts";
import { createClassifier, type Unready } from "./classify.ts";
import { createObstacles, type Obstacle } from "./obstacles.ts";
import { hindranceRecord } from "./records.ts";

const states = { refuse: "blocked", observe: "observe", wait: "blocked", ask: "ask" } as const;

/** While one of these problems is urgent, this instance recovers no machine. */
const siteWide = ["store", "clock", "kubeconfig", "rbac"] as const;

/**
 * Returns a function that predicts what would happen if a machine hung now. The guards judge the hypothetical recovery, and the worst
 * verdict counts. The prediction adds only the conditions that a recovery needs before it reaches the guards: a function that runs, a
 * watched Node, a readable BMC, the preconditions for counting the machine as lost, a cluster that accepts writes, and no other work on the
 * machine.
 */
export function createPrediction(look: FleetView): (facts: MachineFacts, objections: readonly Objection[]) => Promise<Readiness> {
  const ofSite = unreadySite(look);
  const obstacleOf = createObstacles(look);
  const classify = createClassifier(look.runtime);
  const pathOf = recoveryPathsIn(look);
  const pathProblems = new Map<string, Promise<Unready | undefined>>();
  const ofPath = (path: RecoveryPath): Promise<Unready | undefined> => {
    const found = pathProblems.get(path.event) ?? unreadyPath(path, look.runtime);
    pathProblems.set(path.event, found);
    return found;
  };
  let stored: Promise<Stored> | undefined;

  /** The recovery of a hypervisor needs neither a Node nor the Kubernetes API, and asks for approval at any trust. */
  const ofHypervisor = async (facts: MachineFacts, objections: readonly Objection[]): Promise<Unready | undefined> => {
    const { name } = facts.machine;
    const failure = look.silent.get(name);
    const seen = await bucketCopy(look.runtime.picture, "seen");
    const relevant = objections.filter(
      ({ against, guard, says }) => against.includes("recovery") && (says !== "ask" || guard === "hypervisor"),
    );
    const obstacles = await Promise.all(relevant.map((objection) => obstacleOf(name, objection, seen)));
    const worst = failure ? failedPower(facts, failure, await pathOf(name)) : worstVerdict(obstacles);
    return worst && { ...worst, state: worst.isUnknown ? "unknown" : states[worst.says] };
  };

  const find = async (facts: MachineFacts, objections: readonly Objection[]): Promise<Unready | undefined> => {
    const { entry, machine, node, power } = facts;
    const leftOff = standingLeftOff(entry);
    if (leftOff) return { state: "blocked", key: "left-off", reason: `the function ${leftOff.function} powered it off and did not finish` };
    if (!shouldServe(facts))
      return entry.want === "off" && !entry.asleep
        ? { state: "blocked", key: "off", reason: "it is meant to be off" }
        : { state: "blocked", key: "asleep", reason: "it is asleep" };
    if (machine.hypervisor) return await ofHypervisor(facts, objections);
    if (ofSite) return ofSite;
    stored ??= readStored(look);
    const { isAccepted, ofEtcd, seen } = await stored;
    if (!node) {
      const key = healthyRecord.in(seen, machine.name) && !facts.run ? "no-node/deleted" : "no-node";
      return { state: "blocked", key, reason: "it has no Node, so Lightsout cannot see whether it hangs" };
    }
    const path = await pathOf(machine.name);
    const unready = await ofPath(path);
    if (unready) return unready;
    if (!facts.incident && !facts.run && isSilentUnnoticed(look.runtime, node))
      return { state: "blocked", key: "late-lease", reason: "its lease is minutes late, but Kubernetes has not marked its Node Unknown" };

    const failure = look.silent.get(machine.name);
    const isUnread = !look.isLive && (machine.bmc ? !power?.bmc && !power?.identityError : machine.mains && !power);
    const ofPower = failure ? failedPower(facts, failure, path) : isUnread && unreadPower(look);
    // Without a current reading, the identity guard has judged an old one.
    const relevant = objections.filter(({ against, guard }) => against.includes("recovery") && !(ofPower && guard === "identity"));
    const obstacles = [ofPower || undefined, disprovedBmc(facts), occupiedBy(facts, seen), unreached(facts), recentRepair(facts)];
    for (const objection of relevant) obstacles.push(await obstacleOf(machine.name, objection, seen));
    // The recovery without quorum writes nothing to the cluster, and does not need its API.
    if (!path.withoutQuorum) obstacles.push(ofEtcd, dependencyOnItself(machine.name, "api", look, isAccepted));
    obstacles.push(unmetPrecondition(facts, look, seen), ofPower ? undefined : hindranceOfBmc(facts, seen));
    const usesOutlets = isCutByOutlets(machine) || (machine.mains !== undefined && failure !== undefined);
    obstacles.push(dependencyOnItself(machine.name, usesOutlets ? "outlet" : "bmc", look, isAccepted));
    const worst = worstVerdict(obstacles.filter((obstacle) => obstacle !== undefined));
    if (!worst && path.withoutQuorum) return await stormAfterQuorum(facts, look);
    return worst && { ...worst, state: worst.isUnknown ? "unknown" : states[worst.says] };
  };
  return async (facts, objections) => classify(facts.machine.name, await find(facts, objections));
}

/** What is read once for all machines. */
interface Stored {
  readonly ofEtcd: Obstacle | undefined;
  readonly seen: BucketCopy<"seen">;
  readonly isAccepted: (dependency: Fault) => boolean;
}

async function readStored({ runtime }: FleetView): Promise<Stored> {
  const alarm = (await lastEtcdReading(runtime))?.lastAlarms[0]?.alarm;
  const reason = `etcd has the alarm ${alarm} and accepts no writes, so no Node can be marked as lost or cordoned`;
  return {
    ofEtcd: alarm && { says: "wait", key: "etcd-alarm", reason },
    seen: await bucketCopy(runtime.picture, "seen"),
    isAccepted: await readAccepted(runtime.picture, "dependency"),
  };
}

/** Why the controller or the functions of a recovery would not run. */
async function unreadyPath({ controller, event, functions }: RecoveryPath, runtime: FleetView["runtime"]): Promise<Unready | undefined> {
  // The state is `unknown` and not `blocked`, because another Lightsout instance may still detect a failure.
  const broken = controllerHealth(runtime).find((health) => health.name === controller && isBroken(health));
  if (broken) return { state: "unknown", key: "controller", reason: `Lightsout cannot ${broken.task}` };
  const unstable = controller === "recovery" ? whyApiIsUnstable(runtime) : undefined;
  if (unstable !== undefined) return { state: "blocked", key: "cluster-unstable", reason: unstable };
  if (functions.length === 0) return { state: "blocked", key: "no-function", reason: `no function restarts a machine after ${event}` };
  const unavailable = functions.find((spec) => spec.whyUnavailable?.() !== undefined);
  if (unavailable) return { state: "blocked", key: "function-disabled", reason: `the function ${unavailable.id} cannot be started` };
  return (await Promise.all(functions.map(({ id }) => unreadyFunction(id, runtime)))).find((one) => one !== undefined);
}

async function unreadyFunction(id: string, { picture }: FleetView["runtime"]): Promise<Unready | undefined> {
  const [pauseOf, faults = {}] = await Promise.all([pausesIn(picture), faultsRecord.inPicture(picture)]);
  const pause = pauseOf(id);
  const fault = Object.values(faults).find((one) => one.function === id && isUnusable(one, pause));
  if (fault || (pause?.isPaused && pause.disabledCode !== undefined)) {
    const state = fault?.is === "not-loaded" ? "cannot be loaded" : "is disabled";
    return { state: "blocked", key: "function-disabled", reason: `the function ${id} ${state}` };
  }
  return pause?.isPaused ? { state: "blocked", key: "paused", reason: `the function ${id} is paused` } : undefined;
}

/**
 * A mass failure does not block the recovery without quorum. But if another control plane is power-cycled first and restores the quorum,
 * this machine gets the usual recovery, which waits. The order cannot be predicted.
 */
async function stormAfterQuorum({ machine }: MachineFacts, { nodes, ports, runtime }: FleetView): Promise<Unready | undefined> {
  const other = controlPlanesOf(ports).find((name) => name !== machine.name && nodes?.get(name)?.ready === "unknown");
  if (other === undefined) return undefined;
  const storms = await createStorms(runtime.store).all();
  if (!storms.some(({ group }) => group === fleet || machine.domains.includes(group))) return undefined;
  const reason = `if ${other} restores etcd's quorum first, the recovery of ${machine.name} would wait until the mass failure has ended`;
  return { state: "unknown", key: "storm", reason };
}

/** Why no new recovery would start for this machine now. */
function occupiedBy({ incident, machine, now, run }: MachineFacts, seen: Stored["seen"]): Obstacle | undefined {
  if (incident)
    return { says: "wait", key: "lost", reason: "it has already failed, and is not back in service yet", since: incident.openedAt };
  if (run?.status === "parked")
    return { says: "wait", key: "parked", reason: `its ${run.function} run is paused until you report the outcome` };
  if (!isOnTrial(trialRecord.in(seen, machine.name), now)) return undefined;
  return { says: "wait", key: "trial", reason: "a recovery would wait until its configuration trial has ended" };
}

/** Why the machine would not count as lost if it fell silent. */
function unmetPrecondition(facts: MachineFacts, { ports }: FleetView, seen: Stored["seen"]): Obstacle | undefined {
  const { health, machine, node, run } = facts;
  const ofDiagnosis = health?.trouble && hindranceOfDiagnosis(statusOf(facts).diagnosis);
  const unmet = ports.os.hasAddress(machine.name) ? ofDiagnosis : withoutAddress;
  if (unmet) return { says: "wait", key: unmet.code, reason: unmet.why };
  if (node?.ready === "true" || healthyRecord.in(seen, machine.name)) return undefined;
  // A run that installs the machine has its own timeout.
  return { says: "wait", key: "never-healthy", reason: "Lightsout has not seen its Node healthy yet", since: run && facts.now };
}

/** While the kubelet still answers, a hang is recovered without approval, but whether Talos is healthy afterwards stays unknown. */
function unreached({ machine, node, outOfReach }: MachineFacts): Obstacle | undefined {
  if (!outOfReach) return undefined;
  const { code, why } = hindranceOfReach(outOfReach, machine, node);
  return { says: "ask", key: code, reason: why, isUnknown: !outOfReach.isKubeletSilent };
}

/** Finds a server that the machine's recovery needs and that runs on the machine itself, so that a hang would take it down too. */
function dependencyOnItself(machine: string, role: Role, look: FleetView, isAccepted: Stored["isAccepted"]): Obstacle | undefined {
  const found = selfHostedBy(look.runtime, machine, role);
  if (!found) return undefined;
  const key = isAccepted(faultOf(found, machine)) ? "dependency/accepted" : "dependency";
  const reason =
    role === "api"
      ? "the kubeconfig names this machine, so Lightsout would lose the Kubernetes API with it. Use a virtual IP or a load balancer"
      : `it may run the server that switches its power, whose address belongs to ${found.location.text}`;
  return { says: "wait", key, reason };
}

function hindranceOfBmc({ machine }: MachineFacts, seen: Stored["seen"]): Obstacle | undefined {
  const found = hindranceRecord.in(seen, machine.name);
  return found && { says: "wait", key: found.code, reason: found.why, since: found.since, isUnknown: found.code === "bmc-activity" };
}

/** Why no machine's failure would be detected at all. */
function unreadySite({ nodes, ports, runtime }: FleetView): Unready | undefined {
  for (const { kind, severity, what } of runtime.localProblems.all()) {
    const key = siteWide.find((one) => one === kind);
    if (key && severity === "urgent") return { state: "blocked", key, reason: what };
  }
  if (ports.cluster.absent)
    return { state: "blocked", key: "no-cluster", reason: "no cluster is configured, so failures are not detected" };
  return nodes ? undefined : { state: "unknown", key: "cluster", reason: "the Kubernetes API cannot be read" };
}

/** The guard `again` counts a repair's power cycle only once there is an incident, which a serving machine does not have. */
function recentRepair({ health, machine, repairs }: MachineFacts): Obstacle | undefined {
  const trouble = health?.trouble;
  if (trouble?.servingSince === undefined || !attemptsFor(repairs, causeOf(machine.name, trouble)).some(isOwnPowerCycle)) return undefined;
  return { says: "ask", key: "again/repair", reason: "a repair has power-cycled it, and it has not been healthy for long enough since" };
}

const disprovedBmc = ({ machine, power }: MachineFacts): Obstacle | undefined =>
  machine.bmc && isDistrusted(power)
    ? { says: "refuse", key: "bmc-disproved", reason: "its BMC has reported Off while it ran, and has not followed the power since" }
    : undefined;

function failedPower({ entry, machine, power }: MachineFacts, { cause, why }: PowerFailure, path: RecoveryPath): Obstacle {
  const key = `bmc-${cause ?? "unreachable"}` as const;
  // If a BMC fails, the usual recovery asks for approval to use the outlets, unless that was tried already.
  if (!path.withoutQuorum && machine.mains && !isCutByOutlets(machine) && !failedRevival(entry, power))
    return { says: "ask", key, reason: why };
  return { says: "wait", key, reason: why, isUnknown: cause !== "login" && cause !== "certificate" };
}

const unreadPower = ({ isStale, readAt }: FleetView): Obstacle =>
  isStale
    ? { says: "wait", key: "stale", reason: `power states were last read at ${readAt}`, isUnknown: true }
    : { says: "wait", key: "unread", reason: "its power state and identity have not been read yet", isUnknown: true };
