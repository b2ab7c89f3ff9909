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
  stallOf,
  waitsFor,
} from "#events";
import { incidentOf, isCorrection, isEmitted, isPlanned, obeysQuietHours } from "./acts.ts";
import type { RunbookId } from "./descriptions.ts";
import { isApplyingFirmware } from "./firmware/journal.ts";
import { fieldsOf, foundOff, installerStep, isInTrial, isJobWait, plugInWait } from "./journals.ts";
import { decidedIn } from "./repair.ts";
import { type Traits, traitsById, traitsOf } from "./traits.ts";

/** A run with the traits of its function. `function` is `other` unless the function is a built-in runbook or replaces one. */
interface Rival extends Contender {
  readonly function: RunbookId | "other";
  readonly traits: Traits;
  readonly aim: FunctionSpec["aim"];
}

type Ids = readonly Rival["function"][];

const isOneOf = (name: Rival["function"], ...ids: Ids): boolean => ids.includes(name);

/** Whether a function only changes what the cluster stores about a machine. */
export const isClusterOnly = (spec: FunctionSpec): boolean => traitsOf(spec).worksOn === "cluster-records";

/** Whether a run may take over whatever the holder is doing, because its request says the opposite or is based on newer facts. */
const alwaysTakesOver = ({ traits }: Rival, holder: Rival): boolean =>
  (traits.worksOn === "machine" && holder.traits.worksOn === "cluster-records") || isOneOf(holder.function, ...traits.takesOverFrom);

/**
 * For each power command, the runs that it may end while they wait for an operator. The command answers their approval request, or makes it
 * pointless.
 */
const answered: Partial<Record<Rival["function"], Ids>> = {
  "power-off": [],
  "power-on": ["power-cycle", "drill"],
  "power-cycle": ["node-lost", "recover", "control-plane-lost", "hypervisor-lost", "drill", "machine-reboot"],
};

const recoveries: Ids = ["node-lost", "recover"];
/** Runbooks that power-cycle a machine for another purpose: to revive a BMC, to end a reboot that hangs, or to restore quorum or VMs. */
const cutOnTheirWay: Ids = ["revive", "upgrade", "config-apply", "control-plane-lost", "hypervisor-lost"];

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
 * Whether the run `by` may take a machine over from the run `holder`. An operator's command has priority, and a stronger command has
 * priority over a weaker one. In general, a command that forces the power off waits only for an action that is in progress.
 */
function mayTakeOver(by: Rival, holder: Rival): boolean {
  if (keepsFlashing(by, holder)) return false;
  if (followsUps(by)) return yieldsToBattery(holder);
  if (holder.function === "battery-back") return isOrder(by) || isOneOf(by.function, "rebuild", "etcd-bootstrap", "revive");
  if (isOrder(holder) && positionOf(by) < positionOf(holder) && !passesLater(by, holder)) return false;
  if (contradictsPerson(by, holder)) return false;
  if (alwaysTakesOver(by, holder)) return true;
  if (isConfirmedOff(by) && isOneOf(holder.function, ...recoveries, "power-on", "power-cycle", "revive")) return true;
  if (isCorrection(by) && yieldsToCorrection(holder)) return true;
  if (by.function === "control-plane-lost") return yieldsToQuorum(holder);
  if (by.function === "node-lost" && explainsLoss(holder)) return false;
  // A machine with a dead kubelet looks unresponsive to the cluster, but the repair is fixing exactly that. The repair ends by itself if
  // the machine stops responding altogether.
  if (by.function === "node-lost" && isSickRepair(builtinTypeOf(holder.event)) && !decidedIn(holder.entries).podsCanEnd) return false;
  if (isRepair(builtinTypeOf(holder.event)) && interruptsRepair(by, holder)) return true;
  if (isSickRepair(builtinTypeOf(by.event)) && yieldsToRepair(by, holder)) return true;
  if (waitsForTurn(holder) && passesTurn(by)) return true;
  if (waitsForJobs(holder) && by.function !== "wake" && cannotWait(by)) return true;
  if (waitsForQuiet(holder.entries) || waitsForLimit(holder)) return cannotWait(by);
  // A sleep yields to a wake until the sleep has sent the shutdown.
  if (holder.function === "sleep" && by.function === "wake") return lastDisruption(holder.entries) === undefined;
  // A wake from an approved cold start replaces a planned wake that is waiting for approval.
  if (holder.function === "wake" && by.function === "wake")
    return isPlanned(holder) && !isPlanned(by) && needsOperator(holder.entries) && !hasActed(holder.entries);
  // A run that waits for a silent BMC cannot continue until that BMC is revived.
  if (by.function === "revive") return holder.function !== by.function && waitsForBmc(holder);
  // Restarting a BMC does not bring a machine back, so a run that has taken its machine down keeps the machine.
  if (by.function === "restart-bmc") return waitsForBmc(holder) && lastDisruption(holder.entries) === undefined;
  // A recovery needs the BMC that is being restarted.
  if (recoveries.includes(by.function) && waitsForRestartedBmc(holder)) return false;
  if (recoveries.includes(by.function)) return isOvertaken(by, holder);
  // A recovery can only wait for a machine that has no system.
  if (by.function === "install" && recoveries.includes(holder.function))
    return onlyWaits(holder.entries) && lastDisruption(holder.entries) === undefined;
  // Whatever the holder waits for, it cannot finish without etcd.
  if (by.function === "etcd-bootstrap" && holder.function !== by.function) return isHeldUp(holder.entries);
  if (!isOrder(by)) return false;
  if (strength(by) > 0) return yieldsToCut(by, holder);
  // A power command does not need the cluster, so it does not wait for a run that is waiting for the cluster. The cluster may need this
  // machine to come back.
  const switches = by.function === "power-on" && lastDisruption(holder.entries) === undefined;
  if ((holder.function in answered || switches) && waitsForCluster(holder.entries)) return true;
  const waits = needsOperator(holder.entries);
  // `power on` takes over only after the revival has turned the outlets off. Before that, `power on` would need the unresponsive BMC.
  if (holder.function === "revive" && by.function === "power-on") return waits && hasCut(holder.entries);
  return waits && (answered[by.function]?.includes(holder.function) ?? false);
}

/** Whether the run is to fence a machine that an operator has unplugged. No run can bring such a machine back. */
const isConfirmedOff = ({ event, function: name }: Rival): boolean =>
  name === "node-lost" && fieldsOf(event.data).confirmed === true && event.source.endsWith("/incidents");

const opposites: Partial<Record<Rival["function"], Ids>> = {
  "power-off": ["power-on", "power-cycle", "drill"],
  "power-on": ["power-off", "remove"],
};

/**
 * Whether a function requests the opposite of an operator's own command. The guard `ledger` will refuse that request, so it must not end
 * the operator's run.
 */
const contradictsPerson = (by: Rival, { event, function: name }: Rival): boolean =>
  by.event.lschain !== undefined &&
  event.lschain === undefined &&
  orderedBy(event) !== undefined &&
  isOneOf(name, ...(opposites[by.function] ?? []));

/**
 * Whether the holder is applying firmware and keeps its machine. The guard `firmware` would block any run that took over, and no run would
 * be left to finish the update.
 */
const keepsFlashing = ({ event }: Rival, { entries }: Rival): boolean =>
  isApplyingFirmware(entries) && !isHeldUp(entries) && (event.data as { interruptFlash?: string }).interruptFlash === undefined;

/**
 * Whether the holder is a configuration change that explains why its machine is unresponsive. A configuration on trial may disconnect the
 * machine until Talos reverts it, and a correction is applied to a machine that is already down. Both runs end by themselves.
 */
function explainsLoss(holder: Rival): boolean {
  const { entries, function: name } = holder;
  if (name !== "config-apply" || waitsFor(entries)?.is === "parked" || waitsForQuiet(entries)) return false;
  return isCorrection(holder) || isInTrial(entries);
}

/**
 * Whether the holder yields to the recovery of a control plane. A waiting run yields, because it cannot finish without quorum. A run that
 * has taken its machine down or started it does not yield, because that run may be why the machine is unresponsive.
 */
function yieldsToQuorum(holder: Rival): boolean {
  const { entries, function: name } = holder;
  if (isOneOf(name, "control-plane-lost", "etcd-bootstrap") || explainsLoss(holder) || isHalfInstalled(entries)) return false;
  if (lastDisruption(entries) !== undefined || lastStart(entries) !== undefined) return false;
  return recoveries.includes(name) || isHeldUp(entries) || onlyWaits(entries);
}

/** A corrected configuration takes over from runs that wait in vain for the machine to stop responding, or to return from a restart. */
function yieldsToCorrection({ entries, event, function: name }: Rival): boolean {
  const hasRestarted = lastStart(entries) !== undefined;
  if (recoveries.includes(name)) return hasRestarted || lastDisruption(entries) === undefined;
  if (name === "config-apply") return hasRestarted && needsOperator(entries);
  return hasRestarted && (name === "power-on" || name === "power-cycle" || isSickRepair(builtinTypeOf(event)));
}

/**
 * Whether an earlier command may overtake a later one. Only a `--hard` command may, and only if the later command is a weaker form of the
 * same command, or requests the same power state and is waiting for an operator.
 */
function passesLater(by: Rival, holder: Rival): boolean {
  if (by.function === holder.function && strength(by) > strength(holder)) return true;
  const wantsTheSame = (by.function === "power-off") === (holder.function === "power-off");
  return isOrder(by) && strength(by) > 0 && wantsTheSame && needsOperator(holder.entries);
}

/**
 * A `--hard` command that arrives within this time after a power cycle refers to the hang that the cycle has ended, not to the new boot.
 */
const sameOrderMs = 60_000;

/** A `--hard` command takes over from every run, unless that run is installing a system or is already doing what the command requests. */
function yieldsToCut(by: Rival, holder: Rival): boolean {
  const { entries, function: name } = holder;
  if (needsOperator(entries) || waitsForCluster(entries)) return true;
  if (runsInstaller(entries)) return false;
  if (isHalfInstalled(entries)) return strength(by) === 2 && (isAboutItsBoot(by, holder) || isHeldUp(entries));
  // The guard `battery` would refuse the cycle, and the machine would stay on.
  if (name === "battery-off") return by.function === "power-off";
  if (name in answered && strength(by) > strength(holder)) return true;
  const doesTheSame = name in answered || ([...recoveries, ...cutOnTheirWay].includes(name) && hasCut(entries));
  return !doesTheSame || (cutOnTheirWay.includes(name) && by.function === "power-off") || isAboutItsBoot(by, holder);
}

/** Whether the holder is waiting for its machine, and the machine had already had time to start booting when the command arrived. */
function isAboutItsBoot({ entries: [order] }: Rival, { entries }: Rival): boolean {
  const last = lastProgress(entries);
  if (last?.is !== "waiting" || last.paused || (hasCut(entries) && !lastStart(entries))) return false;
  return (order?.at ?? Number.POSITIVE_INFINITY) - (lastStart(entries) ?? last).at >= sameOrderMs;
}

/**
 * Whether a Talos below 1.13 may still be installing. For those versions, the upgrade action ends when the installation begins. Newer
 * versions install during the action.
 */
function runsInstaller(entries: readonly Entry[]): boolean {
  const isLegacy = lastStart(entries)?.verb === "upgrade" && !openObligations(entries).some(({ kind }) => kind === "pending-upgrade");
  const last = lastProgress(entries);
  return isLegacy && (last?.is === "waiting" ? last.step === installerStep : last?.is !== "done");
}

/** Whether the run has begun to replace the system of its machine, which cannot boot until that is done. */
const isHalfInstalled = (entries: readonly Entry[]): boolean =>
  openObligations(entries).some(({ kind, run }) => kind === "half-installed" && run === undefined);

/**
 * Whether a recovery may take the machine over. Another recovery is allowed to finish once it has forced the machine off. Any other run
 * loses the machine while that run is only waiting, unless it has powered the machine off or restarted it. In that case the run may be the
 * reason why the machine is gone, and only an operator may end it.
 */
function isOvertaken(by: Rival, holder: Rival): boolean {
  // An operator's `power on` has the same goal as the recovery, and already asks the operator if it cannot continue. But if
  // it has parked without reaching the BMC, only the recovery can free the pods and notice the machine's return.
  if (holder.function === "power-on") return isLoss(by) && waitsFor(holder.entries)?.is === "parked" && !hasActed(holder.entries);
  // The same is true of a power cycle that found its machine off.
  if (holder.function === "power-cycle" && holder.entries.some(foundOff) && waitsFor(holder.entries) === undefined) return false;
  // A machine that is waking is not lost.
  if (holder.function === "wake") return false;
  // Until etcd runs, the cluster cannot show that a machine has returned.
  if (holder.function === "etcd-bootstrap") return false;
  const waits = onlyWaits(holder.entries) || (waitsForStorage(holder) && !isOrder(holder));
  if (!recoveries.includes(holder.function)) return isLoss(by) && waits && lastDisruption(holder.entries) === undefined;
  // A machine that was plugged in again may stay off or hang, and its BMC may work again.
  if (by.function === "recover" && isLoss(by) && stallOf(holder.entries)?.step === plugInWait) return true;
  return by.function === "recover" && holder.function === "node-lost" && lastDisruption(holder.entries) === undefined;
}

/**
 * Whether an operator requested the recovery, or Lightsout started it for a failure that it detected itself. A `node-lost` event from
 * another program is only a hint, and the machine may be healthy.
 */
const isLoss = (run: Rival): boolean => (run.function === "recover" && !isUnattended(run)) || incidentOf(run.event) !== undefined;

const waitsForRestartedBmc = ({ entries }: Rival): boolean =>
  entries.findLast((entry) => entry.is === "intent")?.verb === "reset-controller" && !isHeldUp(entries);

/**
 * Whether the run only changes the power state and is blocked, or is a recovery that has not forced its machine off yet. An installation or
 * an upgrade keeps its machine.
 */
function waitsForBmc({ entries, function: name }: Rival): boolean {
  if (recoveries.includes(name)) return !hasCut(entries) || isHeldUp(entries);
  return (name in answered || isOneOf(name, "drill", "wake", "sleep", "control-plane-lost", "hypervisor-lost")) && isHeldUp(entries);
}

/**
 * A repair may wait for hours, and restarts by itself. So it yields to recoveries and to operators' commands until it has taken its machine
 * down. After that it yields to a command that powers the machine off or forces it off, or to any power command while the repair waits for
 * an operator.
 */
function interruptsRepair(by: Rival, holder: Rival): boolean {
  const isDown = lastDisruption(holder.entries) !== undefined;
  if (recoveries.includes(by.function)) return isLoss(by) && !isDown;
  if (orderedBy(by.event) === undefined || isOneOf(by.function, "wake", "sleep") || by.traits.worksOn === "cluster-records") return false;
  if (isRepair(builtinTypeOf(by.event)) && orderedBy(holder.event) !== undefined) return false;
  return !isDown || by.function === "power-off" || (isOrder(by) && (strength(by) > 0 || needsOperator(holder.entries)));
}

/**
 * The repair of an unhealthy machine takes over from a recovery that only waits for the machine to stop responding, and from a GPU repair.
 */
function yieldsToRepair(by: Rival, { entries, event, function: name }: Rival): boolean {
  if (orderedBy(event) !== undefined && orderedBy(by.event) === undefined) return false;
  if (recoveries.includes(name)) return !hasActed(entries) && waitsFor(entries) === undefined;
  return isGpuRepair(builtinTypeOf(event)) && lastDisruption(entries) === undefined;
}

/**
 * A shutdown to save battery takes over from every run except an installation that is making progress, because a half-installed machine
 * cannot boot.
 */
function yieldsToBattery(holder: Rival): boolean {
  return !followsUps(holder) && (!isHalfInstalled(holder.entries) || isHeldUp(holder.entries));
}

const followsUps = (run: Rival): boolean => run.function === "battery-off" && !isEmitted(run);

/** The last journal entry that shows what the run is doing. Guard verdicts and handovers to another Lightsout instance are skipped. */
const lastProgress = (entries: readonly Entry[]) => entries.findLast(({ is }) => is !== "fenced" && is !== "released" && is !== "judged");

/** Whether a run has done nothing yet, and waits for the end of quiet hours. That may take days. */
function waitsForQuiet(entries: readonly Entry[]): boolean {
  const last = lastProgress(entries);
  return last?.is === "waiting" && last.guard === "quiet";
}

/**
 * Whether a run that a site's function or a program requested is waiting for a used-up budget. That may take days, and must not block a
 * recovery.
 */
function waitsForLimit({ entries, event, function: name }: Rival): boolean {
  const last = lastProgress(entries);
  return event.lsauto === true && !recoveries.includes(name) && last?.is === "waiting" && last.guard === "budget";
}

/** Whether a run has only cordoned its machine, and waits because of `upgrade.waitForJobs`. That may take days. */
function waitsForJobs({ entries }: Rival): boolean {
  const last = lastProgress(entries);
  return last?.is === "waiting" && isJobWait(last.step);
}

/** Whether a run waits for healthy storage, which may take until the recovery of its own machine. */
function waitsForStorage({ entries }: Rival): boolean {
  const last = lastProgress(entries);
  return last?.is === "waiting" && last.guard === "storage";
}

/** Whether a restart that a site's function or a program requested is waiting for the restarts of other machines. */
function waitsForTurn({ entries }: Rival): boolean {
  const last = lastProgress(entries);
  return last?.is === "waiting" && last.guard === "turns";
}

/**
 * Whether a run may replace a restart that is waiting for its turn. Recoveries, repairs, power-offs and an operator's restart make that
 * restart unnecessary. If any other run took over, the restart would be lost.
 */
function passesTurn(by: Rival): boolean {
  if (recoveries.includes(by.function)) return isLoss(by);
  if (isOneOf(by.function, "power-cycle", "machine-reboot")) return orderedBy(by.event) !== undefined;
  return isRepair(builtinTypeOf(by.event)) || (by.aim === "off" && by.function !== "sleep");
}

/** Whether a run is a recovery, a repair, a wake, or an operator's command that does not itself wait for the end of quiet hours. */
function cannotWait(by: Rival): boolean {
  if (recoveries.includes(by.function)) return isLoss(by);
  if (isRepair(builtinTypeOf(by.event))) return true;
  if (by.function === "wake") return true;
  return orderedBy(by.event) !== undefined && !obeysQuietHours(by.traits, by.event) && by.traits.worksOn !== "cluster-records";
}

/** Whether a run waits for an operator's answer, or for a device that an operator was asked to fix. */
const needsOperator = (entries: readonly Entry[]): boolean => (waitsFor(entries) ?? stallOf(entries)) !== undefined;

/** Whether a run waits for a person or for a timer. */
function onlyWaits(entries: readonly Entry[]): boolean {
  const last = lastProgress(entries);
  return needsOperator(entries) || (last?.is === "waiting" && !last.paused);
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
  return needsOperator(entries) || waitsForCluster(entries) || (last?.is === "waiting" && last.paused === true);
}

/** Whether the run was started by an operator's power command. */
const isOrder = ({ event, function: name }: Rival): boolean => orderedBy(event) !== undefined && name in answered;

/** The position of the run's event among all events. A run that has not started counts as the newest. */
const positionOf = ({ entries: [started] }: Rival): number => (started?.is === "started" ? started.position : Number.POSITIVE_INFINITY);

/**
 * The strength of a power command: 0 asks the operating system to shut down first, 1 forces the power off (`--hard`), and 2 also confirms
 * the machine's name (`--confirm`).
 */
function strength({ event }: Rival): number {
  const { confirm, hard, machine } = event.data as { confirm?: string; hard?: boolean; machine?: string };
  return hard ? (confirm === machine ? 2 : 1) : 0;
}
