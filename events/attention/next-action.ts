// The one place that chooses what a person should do next about a machine.
import { builtinTypeOf } from "../catalogue/shadowing.ts";
import { commandText, lightsout } from "../problems/command.ts";
import { type Advice, needsPerson, withCommands } from "../problems/suggestion.ts";
import { crashedStep } from "../runs/interruptions.ts";
import { hypervisorApproval } from "../runs/named-approval.ts";
import { runText } from "../runs/run-words.ts";
import { isRecovery } from "../state/incidents.ts";
import { failedRevival } from "../state/ledger.ts";
import { confirmOffCommand, manualFenceOf, manualFenceText } from "../state/manual-fence.ts";
import { adviceForHold, adviceForMarks, adviceForQuarantine, byHand, lookAt, manualStep, restoreApiFirst } from "./advice.ts";
import { describeFailure, hasBmcAndOutlets, isRejected } from "./devices.ts";
import { awaitsInstall, isCertain, withAdviceOf } from "./diagnosed.ts";
import { adviceForGuest } from "./hosts.ts";
import {
  adviceForParked,
  adviceForQuestion,
  busyReason,
  handlingRun,
  isRestarting,
  isStoppedMidway,
  openRevivalOf,
  runsOf,
  waitsForApi,
} from "./machine-runs.ts";
import { isDown, isOff, type SiteRecords } from "./site.ts";

type Rule = (machine: string, site: SiteRecords) => Advice | undefined;

/** A run is left to wait for a BMC for this long, because a BMC that restarts answers sooner. */
const bmcRestartMs = 3 * 60_000;

/** What to do next about a machine. The first rule that applies wins. Reads nothing. */
export function nextAction(machine: string, site: SiteRecords): Advice {
  const first = (...rules: readonly Rule[]): Advice | undefined =>
    rules
      .values()
      .map((rule) => rule(machine, site))
      .find((advice) => advice !== undefined);
  // No diagnosis changes the advice for these states.
  const overriding = first(ifPauseHoldsPods, adviceForGuest, duringManualFence, adviceForHold, whileRunWaitsForPerson, ifHalfInstalled);
  if (overriding) return overriding;

  const advice = first(ifQuarantined, ifAttested, ifMarked, ifDeviceFails, ifAskedToCheck, ifBusy, ifOff, ifApiIsDown, duringRun, ifLost);
  const diagnosis = site.diagnoses?.get(machine);
  if (!advice) return diagnosis?.advice ?? { commands: [lightsout("why", machine)] };
  if (!diagnosis || !isCertain(diagnosis)) return advice;
  // The records know more about a machine that is merely down, unless the diagnosis has found something to do about it.
  if (diagnosis.kind === "down" && diagnosis.fix === undefined && !awaitsInstall(diagnosis)) return advice;
  return needsPerson(advice) ? withAdviceOf(diagnosis, advice) : diagnosis.advice;
}

/** The next action of the first machine that needs a person, or else that of the first machine. */
export function nextActionOfGroup(machines: readonly string[], site: SiteRecords): Advice {
  const machine = machines.find((one) => needsPerson(nextAction(one, site))) ?? machines[0];
  return machine === undefined ? { commands: [] } : nextAction(machine, site);
}

const duringManualFence: Rule = (machine, site) => {
  const fence = manualFenceOf(site.incidents.get(machine));
  if (!fence || fence.stage === "check") return undefined;
  const { manual } = manualFenceText(machine, fence);
  if (fence.stage === "unplug") return manualStep("unplug", manual, machine, confirmOffCommand(machine));
  if (fence.stage === "confirmed") return manualStep("leave-off", manual, machine);
  const areOutletsOff = fence.cause === "no-proof" && site.placeOf(machine)?.mains && isOff(machine, site);
  return manualStep("plug-in", manual, machine, ...(areOutletsOff ? [lightsout("power on", machine)] : []));
};

const overridePause = (machine: string): Advice =>
  byHand(
    `Check that the switch and the network link of ${machine} work before you override the pause`,
    machine,
    lightsout("recover", machine),
  );

/** In a mass failure, only a requested recovery leads to the manual fence. */
const ifPauseHoldsPods: Rule = (machine, site) => {
  const incident = site.incidents.get(machine);
  const isHeldUp = site.paused?.has(machine) && manualFenceOf(incident)?.obstacle !== undefined && !incident?.isRequested;
  return isHeldUp && manualFenceOf(incident)?.pods.length && !site.isObserved?.(machine) && !site.freeze
    ? (adviceForHold(machine, site) ?? overridePause(machine))
    : undefined;
};

const ifAskedToCheck: Rule = (machine, { incidents }) => {
  const fence = manualFenceOf(incidents.get(machine));
  return fence && manualStep("check-machine", manualFenceText(machine, fence).manual, machine);
};

const ifBusy: Rule = (machine, site) =>
  busyReason(machine, site) === undefined
    ? undefined
    : byHand(`Check ${machine} in Proxmox, and fix the cause or wait for its task to end. The recovery then continues`, machine);

/** Other commands would wait behind such a run. Only a recovery's approval is offered, because another run's plan may wipe a disk. */
const whileRunWaitsForPerson: Rule = (machine, site) => {
  for (const run of runsOf(machine, site)) {
    if (run.status === "asking" && (isRecovery(builtinTypeOf(run.event)) || run.step === hypervisorApproval)) return adviceForQuestion(run);
    if (!isStoppedMidway(run, site)) continue;
    if (run.status === "parked" && run.step !== crashedStep) return adviceForParked(run);
    return { hands: `Answer ${runText(run, "of")}, which is waiting for you`, commands: [lightsout("show", run.run)] };
  }
  return undefined;
};

/** Only a new installation helps, and that wipes the disk. A blocked run may have taken the mark over from the ledger. */
const ifHalfInstalled: Rule = (machine, site) => {
  const { left, quarantine } = site.ledger.get(machine) ?? {};
  const blocked = runsOf(machine, site).filter(({ guard, status }) => status === "waiting" && guard !== undefined);
  const marks = [left, ...blocked].flatMap((holder) => holder?.obligations ?? []);
  // A rebuild is refused while the machine's identity is in doubt.
  if (quarantine?.after === "guard" || !marks.some(({ kind }) => kind === "half-installed")) return undefined;
  const hands = `Check that nothing on the system disk of ${machine} is needed: only a rebuild brings it back`;
  return manualStep("check-disk", hands, machine, lightsout("rebuild", machine));
};

const ifQuarantined: Rule = (machine, site) => {
  const entry = site.ledger.get(machine);
  return entry?.quarantine && adviceForQuarantine(entry, site);
};

/** The manual step while an attestation that answered no request is valid. A recovery may release the volumes at any time. */
export function leaveOffText(machine: string): string {
  const withdraw = commandText(lightsout("attest", machine, "withdraw", "--reason", "plugged in again"));
  return `Leave ${machine} off while it is confirmed off. Before you start it, run ${withdraw}`;
}

/** After a declined or cancelled recovery, and in a mass failure, the pods stay stuck until a recovery is requested. */
function withRecover(advice: Advice, machine: string, site: SiteRecords): Advice {
  const { ended, isRequested, state } = site.incidents.get(machine) ?? {};
  const isHeldUp = ended !== undefined || (site.paused?.has(machine) && site.attested.has(machine) && !isRequested);
  if (state !== "open" || !isHeldUp || site.isObserved?.(machine)) return advice;
  return withCommands({ ...advice, hands: `${advice.hands}. To free its pods, request a recovery` }, lightsout("recover", machine));
}

const ifAttested: Rule = (machine, site) => {
  const counts = site.attested.has(machine) && !runsOf(machine, site).some(isRestarting);
  return counts && isDown(machine, site) ? withRecover(manualStep("leave-off", leaveOffText(machine), machine), machine, site) : undefined;
};

/** A cordon or a taint can be removed only once the machine is back, but these two marks may be why it is down. */
const ifMarked: Rule = (machine, site) => {
  const marks = site.ledger.get(machine)?.left?.obligations ?? [];
  const comesFirst = !isDown(machine, site) || marks.some(({ kind }) => kind === "no-mains" || kind === "pending-upgrade");
  return marks.length > 0 && comesFirst ? adviceForMarks(machine, marks, site) : undefined;
};

const ifDeviceFails: Rule = (machine, site) => {
  const power = site.power.get(machine);
  const { bmc, mains } = site.placeOf(machine) ?? {};
  if (!power?.silent || !(bmc ?? mains) || !isDown(machine, site)) return undefined;
  const { silent } = power;
  if (!isRejected(silent) && manualFenceOf(site.incidents.get(machine))) return undefined;
  const run = handlingRun(machine, site);
  if (run && run.stalled === undefined && Math.abs(site.now - Date.parse(silent.since)) < bmcRestartMs) return undefined;
  const doctor = lightsout("doctor");
  const canRevive = hasBmcAndOutlets(machine, site) && !isRejected(silent) && !failedRevival(site.ledger.get(machine), power);
  // A revival cordons the Node first, so it would wait for the Kubernetes API, which may need this machine.
  if (!canRevive || site.areNodesStale) {
    const check = manualStep("check-bmc", describeFailure(silent, bmc ? "its BMC" : "its outlets").hands, machine);
    return withCommands(withRecover(check, machine, site), doctor);
  }
  // Cutting the outlets would interrupt a boot.
  if (run?.switched && isRestarting(run)) return undefined;
  const revival = openRevivalOf(machine, site);
  if (revival?.status === "asking") return adviceForQuestion(revival);
  if (revival) return { commands: [lightsout("show", revival.run), lightsout("why", machine)] };
  return { commands: [lightsout("revive", machine), lightsout("why", machine), doctor] };
};

const inObserveMode = "manually: Lightsout is in observe mode for this machine";

const ifOff: Rule = (machine, site) => {
  if (!isOff(machine, site) || !isDown(machine, site)) return undefined;
  const powerOn = lightsout("power on", machine);
  const run = handlingRun(machine, site);
  if (run) {
    // The recovery of a control plane may wait for the Kubernetes API, which may need this control plane.
    const isStuck = site.placeOf(machine)?.role === "control-plane" && run.status === "waiting" && !run.switched;
    return isStuck && isRecovery(builtinTypeOf(run.event)) ? { commands: [powerOn, lightsout("show", run.run)] } : undefined;
  }
  if (site.isObserved?.(machine))
    return manualStep("power-on", `Power on ${machine} ${inObserveMode}`, machine, lightsout("trust", machine, "ask"), powerOn);
  return { commands: [powerOn, lightsout("power off", machine)] };
};

const ifApiIsDown: Rule = (machine, site) => (isDown(machine, site) && waitsForApi(machine, site) ? restoreApiFirst(machine) : undefined);

const duringRun: Rule = (machine, site) => {
  const run = handlingRun(machine, site);
  if (!run || !isDown(machine, site)) return undefined;
  // A requested recovery passes the pause of a mass failure.
  const isPaused = site.paused?.has(machine) && builtinTypeOf(run.event) === "node-lost" && !isRestarting(run);
  return isPaused ? undefined : { commands: [lightsout("show", run.run), lightsout("why", machine)] };
};

/** A recovery comes first only if it would not end as the last one did. */
const ifLost: Rule = (machine, site) => {
  if (!isDown(machine, site) && !site.paused?.has(machine)) return undefined;
  const { last } = site.incidents.get(machine) ?? {};
  const { bmc, mains } = site.placeOf(machine) ?? {};
  const recover = lightsout("recover", machine);
  if (site.isObserved?.(machine) || last?.status === "observed")
    return manualStep("power-cycle", `Power-cycle ${machine} ${inObserveMode}`, machine, lightsout("trust", machine, "ask"));
  if (site.freeze) return byHand("Check that it is safe to end the freeze", machine, lightsout("unfreeze"), recover);
  if (!bmc && !mains) {
    const hands = `Check ${machine}, which has no BMC or outlet. If it stays down, a recovery guides you through freeing its pods`;
    return manualStep("check-machine", hands, machine, recover);
  }
  if (!last || last.status === "denied") {
    if (!site.paused?.has(machine)) return { commands: [recover, lightsout("why", machine)] };
    return overridePause(machine);
  }
  if (last.status === "refused") return byHand(`Fix the condition that blocked the recovery of ${machine}`, machine, recover);
  return manualStep("check-machine", lookAt(machine), machine, recover);
};
