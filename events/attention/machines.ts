import { builtinTypeOf } from "../catalogue/shadowing.ts";
import { lightsout } from "../problems/command.ts";
import type { Problem } from "../problems/problem.ts";
import { withCommands } from "../problems/suggestion.ts";
import type { Obligation } from "../runs/journal.ts";
import type { RunSummary } from "../runs/runs.ts";
import { isRecovery } from "../state/incidents.ts";
import { isAsleep, type LedgerEntry, oldEtcdText, switchedOffBy } from "../state/ledger.ts";
import { dayMs } from "../util/duration.ts";
import { listed, plural } from "../util/text/words.ts";
import { adviceForMarks, byHand, canBeCut, lookAt, manualStep } from "./advice.ts";
import { hasBmcAndOutlets } from "./devices.ts";
import { downHosts, problemsOfHosts } from "./hosts.ts";
import { leftOffByFunctions } from "./left-off.ts";
import { lostMachines } from "./lost.ts";
import { handlingRun, isBlocked, isStoppedMidway, waitsForApi } from "./machine-runs.ts";
import { manualFences } from "./manual-fences.ts";
import { nextAction, nextActionOfGroup } from "./next-action.ts";
import { overdueFunctions } from "./overdue.ts";
import { removedFromCluster } from "./removed.ts";
import { onSinceBackup } from "./restored.ts";
import { blockedRollouts } from "./rollouts.ts";
import { silentBmcs } from "./silent.ts";
import { groupByPlace, isDown, isHeld, isMissed, isOff, mayLackPower, patienceMs, type SiteRecords, severityOfDown } from "./site.ts";

/** Machines that are down and that no run handles, machines that wait for a person's decision, and BMCs that do not answer. */
export function problemsOfMachines(site: SiteRecords): Problem[] {
  const unattended = (machine: string) => {
    const entry = site.ledger.get(machine);
    return isDown(machine, site) && !handlingRun(machine, site) && !entry?.quarantine && !entry?.oldEtcd;
  };
  const stopped = new Set(site.runs.filter((run) => isStoppedMidway(run, site)).map(({ key }) => key));
  const guests = downHosts(site);
  const problems = [
    ...problemsOfHosts(site),
    ...quarantined(site),
    ...withOldEtcd(site),
    ...removedAsleep(site),
    ...removedFromCluster(site),
    ...foundOff(site, (machine) => unattended(machine) && !stopped.has(machine)),
    ...onSinceBackup(site),
    ...lostMachines(site, unattended, stopped),
    // A removed machine may be unplugged.
    ...silentBmcs({
      ...site,
      offOrSilent: site.offOrSilent.filter(({ machine }) => !site.ledger.get(machine)?.removed && !guests.has(machine)),
    }),
    ...partlyCarriedOut(site),
    ...leftOffByFunctions(site),
    ...overdueFunctions(site),
    ...blockedRollouts(site),
    ...marked(site),
    ...runningAgain(site),
    ...halfInstalled(site),
  ];
  return [...manualFences(site, problems), ...problems];
}

const quarantined = (site: SiteRecords): Problem[] =>
  [...site.ledger.values()].flatMap((entry) => {
    const { machine, quarantine } = entry;
    if (!quarantine) return [];
    if (!site.placeOf(machine)) return removedDuringRun(machine, quarantine, site);
    return {
      kind: "quarantine",
      subject: machine,
      severity: isMissed(machine, site) || mayLackPower(machine, entry.left?.obligations, site) ? "urgent" : "normal",
      what: `${machine} is quarantined: ${quarantine.reason}`,
      machines: [machine],
      ...nextAction(machine, site),
      since: quarantine.since,
    };
  });

const withOldEtcd = (site: SiteRecords): Problem[] =>
  [...site.ledger.values()].flatMap(({ machine, oldEtcd }) => {
    if (!oldEtcd || !site.placeOf(machine)) return [];
    const isOn = site.power.get(machine)?.state === "on" && !site.runs.some(({ key }) => key === machine);
    return {
      kind: "old-etcd",
      subject: machine,
      severity: isOn ? "urgent" : "normal",
      what: `${machine} ${isOn ? "is on, but should be off" : "is kept off"}: ${oldEtcdText(oldEtcd)}`,
      why: "If the etcd restore succeeded, rebuild this machine. If not, it may have the only good data: power it on with --confirm",
      machines: [machine],
      ...byHand(
        "Check whether the restored cluster has its data",
        machine,
        lightsout("rebuild", machine),
        lightsout("power on", machine, "--confirm", machine),
      ),
    };
  });

/** How long the list shows what a run left on a machine that is no longer in the inventory. The machine may have been thrown away. */
const removedDuringRunMs = dayMs;

/**
 * A run was working on a machine when Lightsout was restarted with an inventory that no longer has this machine. The run could not bring
 * the machine back.
 */
function removedDuringRun(
  machine: string,
  { reason, run, since }: NonNullable<LedgerEntry["quarantine"]>,
  { ledger, now }: SiteRecords,
): Problem[] {
  if (now - Date.parse(since) > removedDuringRunMs) return [];
  const marks = ledger.get(machine)?.left?.obligations ?? [];
  return [
    {
      kind: "quarantine",
      subject: machine,
      severity: "urgent",
      what: `${machine} was removed from lightsout.yaml while a run was working on it: check whether it is off`,
      why: reason,
      machines: [machine],
      hands: `Power on ${machine} if it should be in service, or add it back to lightsout.yaml`,
      commands: [lightsout("show", run), ...marks.map(({ undo }) => ({ text: undo }))],
      since,
    },
  ];
}

/** No record says when a machine was removed, so this counts from its sleep. It is twice the default of `scale.airing`. */
const removedAsleepMs = 60 * dayMs;

/** Sleepers that are no longer in the inventory. They have no Node either, so nothing else shows them. */
function removedAsleep({ ledger, now, placeOf }: SiteRecords): Problem[] {
  const machines = [...ledger.values()]
    .filter((entry) => isAsleep(entry) && !placeOf(entry.machine) && now - Date.parse(entry.since ?? "") < removedAsleepMs)
    .map(({ machine }) => machine);
  if (machines.length === 0) return [];
  const what = `These machines were removed from lightsout.yaml while asleep, and will not be woken: ${listed(machines)}`;
  const hands = "Add each machine back to the file, and wake or retire it before you remove it";
  const commands = [lightsout("config check"), lightsout("wake", machines[0]), lightsout("retire", machines[0])];
  return [{ kind: "removed-asleep", severity: "news", what, hands, machines, commands }];
}

/**
 * Requests that were carried out only in part. A quarantine, and what a run has left on a machine that is meant to serve, have entries of
 * their own.
 */
const partlyCarriedOut = (site: SiteRecords): Problem[] =>
  [...site.ledger.values()].flatMap(({ left, machine, partly, quarantine, want }) => {
    const isListed = quarantine !== undefined || (left !== undefined && want === "on");
    if (partly === undefined || isListed || site.runs.some(({ key }) => key === machine)) return [];
    const commands = [lightsout("power on", machine), lightsout("power off", machine, "--hard")];
    // Another `power on` would only wait again for a machine that is on and does not join.
    const failsToJoin = want === "on" && site.diagnoses?.has(machine) && !site.isReady(machine) && !isOff(machine, site);
    return {
      kind: "order",
      subject: machine,
      severity: "normal",
      what: `${machine} should be ${want}, but the request was only partly completed`,
      why: partly,
      machines: [machine],
      ...(failsToJoin ? manualStep("check-machine", lookAt(machine), machine, ...commands) : { commands }),
    };
  });

const markTexts: Readonly<Record<Obligation["kind"], string>> = {
  cordon: "cordoned",
  "out-of-service-taint": "tainted out of service",
  "boot-override": "set to boot from another device next time",
  arm: "enabled for a network install",
  "half-installed": "half installed",
  "pending-upgrade": "set to start another version of Talos at its next boot",
  "no-mains": "turned off at its outlets",
  "no-gpu-pods": "closed to new GPU pods",
};

/**
 * What runs have left on machines that are meant to serve, such as a cordon. When a new run works on the machine, it takes these marks
 * over, and the ledger no longer has them.
 */
const marked = (site: SiteRecords): Problem[] =>
  [...site.ledger.values()].flatMap(({ left, machine, quarantine, want }) => {
    if (!left || quarantine || !site.placeOf(machine)) return [];
    const { obligations, run } = left;
    // A BMC needs mains even while its machine is meant to be off.
    const bmcLacksMains = obligations.some(({ kind }) => kind === "no-mains") && hasBmcAndOutlets(machine, site);
    if (want === "off" && !bmcLacksMains) return [];
    const half = obligations.find(({ kind }) => kind === "half-installed");
    const cleanup = half ? [] : adviceForMarks(machine, obligations, site).commands;
    return {
      kind: "left",
      subject: machine,
      severity: half || (bmcLacksMains && want !== "off") || mayLackPower(machine, obligations, site) ? "urgent" : "normal",
      what: `${machine} is still ${obligations.map(({ kind }) => markTexts[kind]).join(", ")}`,
      why: `Run ${run} ended before it could clean up`,
      machines: [machine],
      ...withCommands(nextAction(machine, site), ...cleanup, lightsout("show", run)),
    };
  });

/** Machines that are meant to be off, and that run with a cordon or a taint of ours. Sleeping and removed ones have their own entries. */
const runningAgain = (site: SiteRecords): Problem[] =>
  [...site.ledger.values()].flatMap(({ asleep, left, machine, oldEtcd, partly, quarantine, removed, want }) => {
    if (!left || want !== "off" || (asleep ?? removed ?? quarantine ?? oldEtcd ?? partly) || !site.placeOf(machine)) return [];
    const marks = left.obligations.filter(({ kind }) => kind === "cordon" || kind === "out-of-service-taint");
    if (marks.length === 0 || !(site.isReady(machine) || site.isSick?.(machine))) return [];
    return {
      kind: "running",
      subject: machine,
      severity: "normal",
      what: `${machine} is running, but is meant to be off, so it stays ${marks.map(({ kind }) => markTexts[kind]).join(" and ")}`,
      machines: [machine],
      commands: [lightsout("power on", machine), lightsout("power off", machine)],
      // A Node stays Ready for a minute after its shutdown.
      afterMs: patienceMs,
    };
  });

/**
 * Half-installed machines whose marks a waiting run has inherited. Reporting only the wait would mislead people, because a restart does not
 * help these machines.
 */
const halfInstalled = (site: SiteRecords): Problem[] =>
  site.runs.flatMap(({ guard, key: machine, obligations = [], status }) => {
    const half = obligations.find(({ kind }) => kind === "half-installed");
    if (!half || status !== "waiting" || guard === undefined) return [];
    return {
      kind: "left",
      subject: machine,
      severity: "urgent" as const,
      what: `${machine} is still half installed, and a restart may not bring it back`,
      machines: [machine],
      ...nextAction(machine, site),
      afterMs: patienceMs,
    };
  });

function foundOff(site: SiteRecords, unattended: (machine: string) => boolean): Problem[] {
  const off = site.offOrSilent
    .filter(({ machine }) => isOff(machine, site) && unattended(machine) && !site.attested.has(machine))
    .map((power) => ({
      ...power,
      run: switchedOffBy(site.ledger.get(power.machine) ?? { machine: power.machine }, Date.parse(power.since ?? "")),
    }));
  const byOurs = off.flatMap(({ machine, run }) => (run ? [{ machine, run }] : []));
  const byOthers = off.filter(({ run }) => !run);
  const ours = groupByPlace("cut", "pdu:", byOurs, site.placeOf).map(({ first: { machine, run }, who, ...found }) => ({
    ...found,
    severity: severityOfDown(found.machines, site),
    what: `${who} off: a Lightsout run powered ${plural(found.machines.length, "it", "them")} off and then ended`,
    why: `${machine}: ${run.function} (run ${run.run})`,
    ...withCommands(nextActionOfGroup(found.machines, site), lightsout("show", run.run)),
  }));
  const theirs = groupByPlace("off", "pdu:", byOthers, site.placeOf).map(({ first: { unproven }, who, ...found }) => ({
    ...found,
    severity: severityOfDown(found.machines, site),
    what: `${who} ${unproven ? "unresponsive or off" : "off"}, but nobody requested it: someone may be working on the hardware`,
    // A machine that restarts is silent too.
    ...(unproven && { afterMs: patienceMs }),
    ...nextActionOfGroup(found.machines, site),
  }));
  return [...ours, ...theirs];
}

/** A recovery's run also exists when it can do nothing, and the reader must not rely on it then. */
function recoveryState(run: RunSummary, site: SiteRecords): string {
  const { key: machine, switched } = run;
  if (!canBeCut(site.placeOf(machine))) return "Lightsout cannot power-cycle it";
  if (!switched && isHeld(machine, site)) return "a hold prevents its recovery";
  if (!switched && site.isObserved?.(machine)) return "its trust level, observe, prevents its recovery";
  if (waitsForApi(machine, site)) return "its recovery is waiting for the Kubernetes API";
  const isDeviceSilent = site.power.get(machine)?.silent !== undefined;
  const isWaiting = isBlocked(run) || isDeviceSilent || site.freeze !== undefined || (!switched && site.paused?.has(machine));
  return isWaiting ? "its recovery cannot continue yet" : "its recovery has started";
}

/** Lost control planes that no equally urgent entry names. People must know of them, because etcd may not survive another loss. */
export function lostControlPlanes(site: SiteRecords, others: readonly Problem[]): Problem[] {
  const recoveries = site.runs.filter(({ event, key }) => isRecovery(builtinTypeOf(event)) && site.placeOf(key)?.role === "control-plane");
  return recoveries.flatMap((run): Problem | [] => {
    const { key: machine, reason, status, switched } = run;
    const severity = severityOfDown([machine], site);
    const namesIt = (other: Pick<Problem, "severity" | "machines">) =>
      [severity, "urgent"].includes(other.severity) && other.machines.includes(machine);
    if (!site.incidents.has(machine) || [...others, ...site.raised].some(namesIt)) return [];
    const about = { subject: machine, severity, machines: [machine], ...nextAction(machine, site), afterMs: 2 * 60_000 };
    if (status === "waiting" && !switched && isOff(machine, site)) {
      const what = `The control plane ${machine} is off, and its recovery is waiting. Check that nobody is working on it`;
      return { ...about, kind: "off", what, why: reason };
    }
    const state = site.diagnoses?.get(machine)?.isBeyondRecovery
      ? "is unhealthy. It still responds, so its recovery will not restart it"
      : `stopped responding, and ${recoveryState(run, site)}`;
    return { ...about, kind: "control-plane", what: `The control plane ${machine} ${state}` };
  });
}
