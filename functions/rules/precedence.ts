import {
  builtinTypeOf,
  type Contender,
  type Entry,
  type FunctionSpec,
  hasActed,
  hasCut,
  isGpuRepair,
  isRepair,
  isSickRepair,
  isUnattended,
  lastDisruption,
  lastStart,
  openObligations,
  orderedBy,
  type Precedence,
  waitsFor,
} from "#events";
import { isApplyingFirmware } from "../firmware/rules/journal.ts";
import { decidedIn } from "../repair/rules/repair.ts";
import { incidentOf, isCorrection, isEmitted, isPlanned, obeysQuietHours } from "./acts.ts";
import { foundOff, installerStep, isInTrial } from "./journals.ts";
import { type RunbookId, type Traits, traitsById, traitsOf } from "./traits.ts";

/** A run with the traits of its function. `function` is `other` unless that is a built-in runbook or its replacement. */
interface Rival extends Contender {
  readonly function: RunbookId | "other";
  readonly traits: Traits;
  readonly aim: FunctionSpec["aim"];
}

type Ids = readonly Rival["function"][];

const isOneOf = (name: Rival["function"], ...ids: Ids): boolean => ids.includes(name);

/** Whether a function only changes what the cluster stores about a machine. */
export const isClusterOnly = (spec: FunctionSpec): boolean => traitsOf(spec).worksOn === "cluster-records";

/** Whether a run may take over whatever the other is doing: its order says the opposite, or is based on newer facts. */
const alwaysTakesOver = ({ traits }: Rival, holder: Rival): boolean =>
  (traits.worksOn === "machine" && holder.traits.worksOn === "cluster-records") || isOneOf(holder.function, ...traits.takesOverFrom);

/** Which runs an operator's power order may end while they wait for an answer: the order answers the question, or makes it pointless. */
const answered: Partial<Record<Rival["function"], Ids>> = {
  "power-off": [],
  "power-on": ["power-cycle", "drill"],
  "power-cycle": ["node-lost", "recover", "control-plane-lost", "drill", "machine-reboot"],
};

const recoveries: Ids = ["node-lost", "recover"];
/** These cycle the power for another end: to revive a BMC, to end a reboot that hangs, or to restore quorum. */
const cutOnTheirWay: Ids = ["revive", "upgrade", "config-apply", "control-plane-lost"];

/** The precedence among the runs of these functions. */
export function createPrecedence(functions: readonly FunctionSpec[]): Precedence {
  const lookUp = traitsById(functions);
  const aims = new Map(functions.map(({ aim, id }) => [id, aim]));
  const rival = (run: Contender): Rival => {
    const traits = lookUp(run.function);
    return { ...run, function: traits.runbook ?? "other", traits, aim: aims.get(run.function) };
  };
  return (by, holder) => mayTakeOver(rival(by), rival(holder));
}

/**
 * Whether a run may take a machine over from another. An operator's order comes first, and a stronger order before a weaker one: an order
 * that cuts the power waits for nothing but an act in flight.
 */
function mayTakeOver(by: Rival, holder: Rival): boolean {
  if (keepsFlashing(by, holder)) return false;
  if (followsUps(by)) return yieldsToBattery(holder);
  if (holder.function === "battery-back") return isOrder(by) || isOneOf(by.function, "rebuild", "etcd-bootstrap", "revive");
  if (isOrder(holder) && positionOf(by) < positionOf(holder) && !passesLater(by, holder)) return false;
  if (contradictsPerson(by, holder)) return false;
  if (alwaysTakesOver(by, holder)) return true;
  if (isCorrection(by) && yieldsToCorrection(holder)) return true;
  if (by.function === "control-plane-lost") return yieldsToQuorum(holder);
  if (by.function === "node-lost" && explainsLoss(holder)) return false;
  // The cluster has lost a machine whose kubelet is dead, but that is what its repair is about. It ends by itself if the machine goes silent.
  if (by.function === "node-lost" && isSickRepair(builtinTypeOf(holder.event)) && !decidedIn(holder.entries).podsCanEnd) return false;
  if (isRepair(builtinTypeOf(holder.event)) && interruptsRepair(by, holder)) return true;
  if (isSickRepair(builtinTypeOf(by.event)) && yieldsToRepair(by, holder)) return true;
  if (waitsForTurn(holder) && passesTurn(by)) return true;
  if (waitsForQuiet(holder.entries) || waitsForLimit(holder)) return cannotWait(by);
  // A sleep gives way to whoever needs the machine, until it has sent the shutdown.
  if (holder.function === "sleep" && by.function === "wake") return lastDisruption(holder.entries) === undefined;
  // A wake from an approved cold start replaces a planned wake that is waiting for an answer.
  if (holder.function === "wake" && by.function === "wake")
    return isPlanned(holder) && !isPlanned(by) && waitsFor(holder.entries) !== undefined && !hasActed(holder.entries);
  // A run that waits for a silent BMC cannot continue until that BMC is revived.
  if (by.function === "revive") return holder.function !== by.function && waitsForBmc(holder);
  // A restart brings no machine back, so a run that has taken its machine down keeps it.
  if (by.function === "restart-bmc") return waitsForBmc(holder) && lastDisruption(holder.entries) === undefined;
  // A recovery needs the BMC that is being restarted.
  if (recoveries.includes(by.function) && waitsForRestartedBmc(holder)) return false;
  if (recoveries.includes(by.function)) return isOvertaken(by, holder);
  // Whatever the other run waits for, it cannot finish without etcd.
  if (by.function === "etcd-bootstrap" && holder.function !== by.function) return isHeldUp(holder.entries);
  if (!isOrder(by)) return false;
  if (strength(by) > 0) return yieldsToCut(by, holder);
  // Switching the power needs no cluster, so it does not wait for a run that does: the machine may be what brings the cluster back.
  const switches = by.function === "power-on" && lastDisruption(holder.entries) === undefined;
  if ((holder.function in answered || switches) && waitsForCluster(holder.entries)) return true;
  const waits = waitsFor(holder.entries) !== undefined;
  // `power on` takes over only after the revival has cut the mains. Before that it would need the silent BMC.
  if (holder.function === "revive" && by.function === "power-on") return waits && hasCut(holder.entries);
  return waits && (answered[by.function]?.includes(holder.function) ?? false);
}

const opposites: Partial<Record<Rival["function"], Ids>> = {
  "power-off": ["power-on", "power-cycle", "drill"],
  "power-on": ["power-off", "remove"],
};

/** A function requests the opposite of a person's own command. The guard `ledger` will refuse that, so it must not end the person's run. */
const contradictsPerson = (by: Rival, { event, function: name }: Rival): boolean =>
  by.event.lschain !== undefined &&
  event.lschain === undefined &&
  orderedBy(event) !== undefined &&
  isOneOf(name, ...(opposites[by.function] ?? []));

/** The guard `firmware` would block whoever took over, and no run would be left to finish the update. */
const keepsFlashing = ({ event }: Rival, { entries }: Rival): boolean =>
  isApplyingFirmware(entries) && !isHeldUp(entries) && (event.data as { interruptFlash?: string }).interruptFlash === undefined;

/** A trial may silence its machine until Talos reverts it, and a correction is about a machine that is down. Both end by themselves. */
function explainsLoss(holder: Rival): boolean {
  const { entries, function: name } = holder;
  if (name !== "config-apply" || waitsFor(entries)?.is === "parked" || waitsForQuiet(entries)) return false;
  return isCorrection(holder) || isInTrial(entries);
}

/** Without quorum no run that waits can finish. One that has taken its machine down, or starts it, may be why the machine is silent. */
function yieldsToQuorum(holder: Rival): boolean {
  const { entries, function: name } = holder;
  if (isOneOf(name, "control-plane-lost", "etcd-bootstrap") || explainsLoss(holder) || isHalfInstalled(entries)) return false;
  if (lastDisruption(entries) !== undefined || lastStart(entries) !== undefined) return false;
  return recoveries.includes(name) || isHeldUp(entries) || onlyWaits(entries);
}

/** A corrected configuration takes over from runs that wait in vain: for the machine to go silent, or to return from a restart. */
function yieldsToCorrection({ entries, event, function: name }: Rival): boolean {
  const hasRestarted = lastStart(entries) !== undefined;
  if (recoveries.includes(name)) return hasRestarted || lastDisruption(entries) === undefined;
  if (name === "config-apply") return hasRestarted && waitsFor(entries) !== undefined;
  return hasRestarted && (name === "power-on" || name === "power-cycle" || isSickRepair(builtinTypeOf(event)));
}

/** Only a hard order passes a later one: a weaker form of the same, or one that wants the same state and waits for an answer. */
function passesLater(by: Rival, holder: Rival): boolean {
  if (by.function === holder.function && strength(by) > strength(holder)) return true;
  const wantsTheSame = (by.function === "power-off") === (holder.function === "power-off");
  return isOrder(by) && strength(by) > 0 && wantsTheSame && waitsFor(holder.entries) !== undefined;
}

/** A hard order that comes sooner after a power cycle is about the hang that this cycle has ended, and not about the new boot. */
const sameOrderMs = 60_000;

/** A hard order takes over from every run, except one that installs a system, and one that is doing what was ordered. */
function yieldsToCut(by: Rival, holder: Rival): boolean {
  const { entries, function: name } = holder;
  if (waitsFor(entries) !== undefined || waitsForCluster(entries)) return true;
  if (runsInstaller(entries)) return false;
  if (isHalfInstalled(entries)) return strength(by) === 2 && (isAboutItsBoot(by, holder) || isHeldUp(entries));
  // The guard `battery` would refuse the cycle, and the machine would stay on.
  if (name === "battery-off") return by.function === "power-off";
  if (name in answered && strength(by) > strength(holder)) return true;
  const doesTheSame = name in answered || ([...recoveries, ...cutOnTheirWay].includes(name) && hasCut(entries));
  return !doesTheSame || (cutOnTheirWay.includes(name) && by.function === "power-off") || isAboutItsBoot(by, holder);
}

/** Whether the holder waits for a machine that has had its time to begin a boot when the order is given. */
function isAboutItsBoot({ entries: [order] }: Rival, { entries }: Rival): boolean {
  const last = lastProgress(entries);
  if (last?.is !== "waiting" || last.paused || (hasCut(entries) && !lastStart(entries))) return false;
  return (order?.at ?? Number.POSITIVE_INFINITY) - (lastStart(entries) ?? last).at >= sameOrderMs;
}

/** Whether a Talos below 1.13 may be installing: its act is over when it begins. A newer one installs within the act. */
function runsInstaller(entries: readonly Entry[]): boolean {
  const isLegacy = lastStart(entries)?.verb === "upgrade" && !openObligations(entries).some(({ kind }) => kind === "pending-upgrade");
  const last = lastProgress(entries);
  return isLegacy && (last?.is === "waiting" ? last.step === installerStep : last?.is !== "done");
}

/** Whether the run has begun to replace the system of its machine, which cannot boot until that is done. */
const isHalfInstalled = (entries: readonly Entry[]): boolean =>
  openObligations(entries).some(({ kind, run }) => kind === "half-installed" && run === undefined);

/**
 * Whether a recovery may take the machine over. Another recovery may finish once it has cut the power. Any other run loses the machine
 * while it only waits, unless it has switched the machine off or restarted it: then that run may be the reason why the machine is gone, and
 * only a person may end it.
 */
function isOvertaken(by: Rival, holder: Rival): boolean {
  // An operator's order to switch the machine on wants the same result, and already asks a person if it cannot continue.
  if (holder.function === "power-on") return false;
  // So does a power cycle that has found its machine off.
  if (holder.function === "power-cycle" && holder.entries.some(foundOff) && waitsFor(holder.entries) === undefined) return false;
  // A machine that is waking is not lost.
  if (holder.function === "wake") return false;
  // No machine can be seen to return before etcd runs.
  if (holder.function === "etcd-bootstrap") return false;
  if (!recoveries.includes(holder.function)) return isLoss(by) && onlyWaits(holder.entries) && lastDisruption(holder.entries) === undefined;
  return by.function === "recover" && holder.function === "node-lost" && lastDisruption(holder.entries) === undefined;
}

/**
 * Whether the recovery was ordered by a person, or begun by Lightsout for a loss that it has seen. Another program's `node-lost` is only a
 * hint, and the machine may be healthy.
 */
const isLoss = (run: Rival): boolean => (run.function === "recover" && !isUnattended(run)) || incidentOf(run.event) !== undefined;

const waitsForRestartedBmc = ({ entries }: Rival): boolean =>
  entries.findLast((entry) => entry.is === "intent")?.verb === "reset-controller" && !isHeldUp(entries);

/** Whether the run only switches power, and is held up or has not cut it yet. An installation or an upgrade keeps its machine. */
function waitsForBmc({ entries, function: name }: Rival): boolean {
  if (recoveries.includes(name)) return !hasCut(entries) || isHeldUp(entries);
  return (name in answered || isOneOf(name, "drill", "wake", "sleep", "control-plane-lost")) && isHeldUp(entries);
}

/**
 * A repair may wait for hours, and begins again by itself. So it gives way to recoveries and to people's orders, until it has
 * taken its machine down. After that it gives way to an order that switches the machine off or cuts its power.
 */
function interruptsRepair(by: Rival, holder: Rival): boolean {
  const isDown = lastDisruption(holder.entries) !== undefined;
  if (recoveries.includes(by.function)) return isLoss(by) && !isDown;
  if (orderedBy(by.event) === undefined || isOneOf(by.function, "wake", "sleep") || by.traits.worksOn === "cluster-records") return false;
  if (isRepair(builtinTypeOf(by.event)) && orderedBy(holder.event) !== undefined) return false;
  return !isDown || by.function === "power-off" || (isOrder(by) && (strength(by) > 0 || waitsFor(holder.entries) !== undefined));
}

/** A sick machine is repaired before a recovery that only waits for it to go silent, and before its GPUs. */
function yieldsToRepair(by: Rival, { entries, event, function: name }: Rival): boolean {
  if (orderedBy(event) !== undefined && orderedBy(by.event) === undefined) return false;
  if (recoveries.includes(name)) return !hasActed(entries) && waitsFor(entries) === undefined;
  return isGpuRepair(builtinTypeOf(event)) && lastDisruption(entries) === undefined;
}

/**
 * A shutdown for a battery takes over from every run, except an installation that is making progress: a half-installed machine cannot boot.
 */
function yieldsToBattery(holder: Rival): boolean {
  return !followsUps(holder) && (!isHalfInstalled(holder.entries) || isHeldUp(holder.entries));
}

const followsUps = (run: Rival): boolean => run.function === "battery-off" && !isEmitted(run);

/** The last entry that says what the run does. A takeover by another worker and the verdicts of guards do not. */
const lastProgress = (entries: readonly Entry[]) => entries.findLast(({ is }) => is !== "fenced" && is !== "judged");

/** Whether a run has done nothing yet, and waits for the end of quiet hours. That may take days. */
function waitsForQuiet(entries: readonly Entry[]): boolean {
  const last = lastProgress(entries);
  return last?.is === "waiting" && last.guard === "quiet";
}

/** Whether a site's function or a program waits for a used-up budget. That may take days, and must not block a recovery. */
function waitsForLimit({ entries, event, function: name }: Rival): boolean {
  const last = lastProgress(entries);
  return event.lsauto === true && !recoveries.includes(name) && last?.is === "waiting" && last.guard === "budget";
}

/** Whether a restart by a site's function or a program waits for those of other machines. */
function waitsForTurn({ entries }: Rival): boolean {
  const last = lastProgress(entries);
  return last?.is === "waiting" && last.guard === "turns";
}

/** Recoveries, repairs, power-offs and a person's restart make a waiting restart pointless. Any other run would only lose it. */
function passesTurn(by: Rival): boolean {
  if (recoveries.includes(by.function)) return isLoss(by);
  if (isOneOf(by.function, "power-cycle", "machine-reboot")) return orderedBy(by.event) !== undefined;
  return isRepair(builtinTypeOf(by.event)) || (by.aim === "off" && by.function !== "sleep");
}

/** Whether a run is a recovery, a repair, a wake, or an order that does not wait for the end of quiet hours itself. */
function cannotWait(by: Rival): boolean {
  if (recoveries.includes(by.function)) return isLoss(by);
  if (isRepair(builtinTypeOf(by.event))) return true;
  if (by.function === "wake") return true;
  return orderedBy(by.event) !== undefined && !obeysQuietHours(by.traits, by.event) && by.traits.worksOn !== "cluster-records";
}

/** Whether a run waits for a person or for a timer. */
function onlyWaits(entries: readonly Entry[]): boolean {
  const last = lastProgress(entries);
  return waitsFor(entries) !== undefined || (last?.is === "waiting" && !last.paused);
}

/**
 * Whether a run waits until the cluster answers again, which may take up to a day. Meanwhile somebody may have switched its machine off.
 */
function waitsForCluster(entries: readonly Entry[]): boolean {
  const last = lastProgress(entries);
  return last?.is === "waiting" && (last.outage === true || last.left !== undefined);
}

/** Whether a run waits for a person, a guard or the cluster. */
function isHeldUp(entries: readonly Entry[]): boolean {
  const last = lastProgress(entries);
  return waitsFor(entries) !== undefined || waitsForCluster(entries) || (last?.is === "waiting" && last.paused === true);
}

/** Whether the run was started by an operator's order about the power of a machine. */
const isOrder = ({ event, function: name }: Rival): boolean => orderedBy(event) !== undefined && name in answered;

/** The position of the run's event among all events. A run that has not started counts as the newest. */
const positionOf = ({ entries: [started] }: Rival): number => (started?.is === "started" ? started.position : Number.POSITIVE_INFINITY);

/**
 * How strong an order is: 0 asks the operating system first, 1 cuts the power, 2 cuts the power and repeats the machine's name to confirm.
 */
function strength({ event }: Rival): number {
  const { confirm, hard, machine } = event.data as { confirm?: string; hard?: boolean; machine?: string };
  return hard ? (confirm === machine ? 2 : 1) : 0;
}
