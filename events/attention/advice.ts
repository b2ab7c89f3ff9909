// The parts from which advice is built. The first command is accepted now and helps. It never wipes a disk, and never passes a
// guard: where only that is left, a person has to look first, and the advice has `hands`.

import { gpuRepairRequested } from "../catalogue/gpu.ts";
import { recoveryRequested } from "../catalogue/node.ts";
import { powerCycle, powerOffRequested, powerOnRequested, reviveRequested } from "../catalogue/power.ts";
import { repairRequested } from "../catalogue/repair.ts";
import { wakeRequested } from "../catalogue/scale.ts";
import { builtinTypeOf } from "../catalogue/shadowing.ts";
import { type Command, fenceCommand, isAction, lightsout, program, type Verb } from "../problems/command.ts";
import type { Problem } from "../problems/problem.ts";
import { type Advice, type ManualCode, withAdvice, withCommands } from "../problems/suggestion.ts";
import type { Obligation } from "../runs/journal.ts";
import type { RunSummary } from "../runs/runs.ts";
import type { LedgerEntry } from "../state/ledger.ts";
import { type Hold, holdsCovering } from "../state/settings.ts";
import { personText } from "../util/text/person-text.ts";
import { afterRefusal } from "./refusals.ts";
import { isLeftOff, type Place, type SiteRecords } from "./site.ts";

/** The command that ends a hold. */
export const releaseHold = ({ name, scope }: Pick<Hold, "name" | "scope">): Command =>
  lightsout(scope === "machine" ? "release" : `release ${scope}`, name);

/** Advice for what no command fixes. Its first command only shows the machine, so it does no harm before the work is done. */
export const byHand = (hands: string, machine: string, ...afterwards: readonly Command[]): Advice => ({
  hands,
  commands: [lightsout("why", machine), ...afterwards],
});

/** Like `byHand`, for a kind of work that has a code. */
export const manualStep = (code: ManualCode, hands: string, machine: string, ...afterwards: readonly Command[]): Advice => ({
  ...byHand(hands, machine, ...afterwards),
  manual: { code, machine },
});

/** The outage of the API has an entry of its own, which says how to end it. */
export const restoreApiFirst = (machine: string): Advice => ({
  hands: `Restore the Kubernetes API first: Lightsout needs it to bring ${machine} back`,
  commands: [lightsout("status"), lightsout("why", machine)],
});

const returnFirst = (machine: string): string => `Return ${machine} to service first`;

export const canBeCut = ({ bmc, mains }: Partial<Place> = {}): boolean =>
  mains !== undefined || (bmc !== undefined && bmc.can?.includes("off") !== false);

/** The manual step for a machine that a restart has not brought back. */
export const lookAt = (machine: string): string => `Check the console of ${machine} to see why it does not boot or join the cluster`;

/** A release is enough for a machine that has come back. After a restart through its operating system, a power cycle is still untried. */
export function adviceForQuarantine({ left, machine, quarantine, want }: LedgerEntry, site: SiteRecords): Advice {
  const [release, why] = [lightsout("release", machine), lightsout("why", machine)];
  if (quarantine?.after === "guard")
    return byHand(`Compare ${machine}, its BMC and its Node with lightsout.yaml, and correct what differs`, machine, release);
  if (quarantine?.failedCheck && want !== "off" && site.isReady(machine))
    return byHand(`Fix the cause of the failed check on ${machine}`, machine, lightsout("check", machine), release);
  if (quarantine?.after === "os-restart" && (want === "off" || !site.isReady(machine)) && canBeCut(site.placeOf(machine)))
    return { commands: [release, lightsout(want === "off" ? "power off" : "power cycle", machine, "--hard"), why] };
  if (isLeftOff(machine, site)) return { commands: [release, lightsout("power on", machine), why] };
  if (site.isReady(machine)) return { commands: [release, why] };
  const isTainted = left?.obligations.some(({ kind }) => kind === "out-of-service-taint");
  const mayFence = quarantine?.notBooted && !isTainted && canBeCut(site.placeOf(machine));
  return manualStep("check-machine", lookAt(machine), machine, release, ...(mayFence ? [fenceCommand(machine)] : []));
}

/** How to remove what runs have left on a machine that is meant to serve. */
export function adviceForMarks(machine: string, obligations: readonly Obligation[], site: SiteRecords): Advice {
  const find = (mark: Obligation["kind"]) => obligations.find(({ kind }) => kind === mark);
  const place = site.placeOf(machine);
  const undos = obligations.map(({ undo }) => ({ text: undo }));
  const first = (...commands: Command[]): Advice => ({ commands: [...commands, ...undos] });
  const powerOn = lightsout("power on", machine);
  if (find("no-mains") || site.power.get(machine)?.state === "off") return first(powerOn);
  const isReady = site.isReady(machine) ?? !site.incidents.has(machine);
  if (find("pending-upgrade")) {
    // Only a restart shows which version the machine starts. One that is not Ready can be neither drained nor asked to shut down.
    if (isReady) return first(place?.bmc ? lightsout("power cycle", machine) : program("talosctl", "-n", machine, "reboot"));
    if (canBeCut(place)) return first(lightsout("power cycle", machine, "--hard"));
    return manualStep("power-cycle", `Power-cycle ${machine} manually`, machine, powerOn);
  }
  const remedy = find("no-gpu-pods") ? lightsout("gpus repair", machine) : powerOn;
  // Both wait for a Ready Node. Why it is not Ready has an entry of its own.
  return isReady ? first(remedy) : first(lightsout("why", machine), remedy);
}

/** Only whoever has set a hold knows whether it may end. */
export function adviceForHold(machine: string, { holds, placeOf }: SiteRecords): Advice | undefined {
  const place = placeOf(machine);
  const [hold] = place ? holdsCovering(holds, { name: machine, ...place }) : [];
  if (!hold) return undefined;
  const whom = hold.scope === "machine" ? hold.name : `${hold.scope} ${hold.name}`;
  return manualStep(
    "ask-holder",
    `Ask ${personText(hold.by)}, who put ${whom} on hold, whether the work is done`,
    machine,
    releaseHold(hold),
  );
}

/** The advice that comes before an order that would be refused now, or could not reach the machine. */
function adviceBefore(verb: Verb, machine: string, site: SiteRecords): Advice | undefined {
  const entry = site.ledger.get(machine);
  const held = adviceForHold(machine, site);
  if (held) return held;
  if (entry?.quarantine) return adviceForQuarantine(entry, site);
  const repairs = verb === "repair" || verb === "gpus repair";
  // Nothing is repaired on a machine that is meant to be off, and the GPUs of a lost one cannot be read.
  if (entry?.want === "off" ? repairs || verb === "recover" : verb === "gpus repair" && site.incidents.has(machine))
    return byHand(returnFirst(machine), machine);
  const isControlPlane = (name: string) => site.placeOf(name)?.role === "control-plane";
  if ((repairs || verb === "power cycle") && isControlPlane(machine)) {
    const away = [...site.incidents.keys(), ...site.offOrSilent.flatMap(({ machine: name, state }) => (state === "off" ? name : []))];
    // etcd runs on a machine whose kubelet is dead.
    const hasEtcd = (name: string) => !site.incidents.has(name) || site.isAlive?.(name) === true;
    const isAway = (name: string) => !hasEtcd(name) || site.power.get(name)?.state === "off";
    const other = away.find((name) => name !== machine && isControlPlane(name) && isAway(name));
    if (other !== undefined && hasEtcd(machine)) return byHand(`Bring ${other} back first: etcd could lose its quorum`, machine);
  }
  const lacksBmc = site.power.get(machine)?.silent !== undefined && !site.placeOf(machine)?.mains;
  return lacksBmc && !repairs ? manualStep("check-bmc", `Check the network and the power of the BMC of ${machine}`, machine) : undefined;
}

/** The commands that act on one machine, and the event that each sends. */
const eventOf: Readonly<Partial<Record<Verb, string>>> = {
  "power on": powerOnRequested.type,
  "power off": powerOffRequested.type,
  "power cycle": powerCycle.type,
  wake: wakeRequested.type,
  recover: recoveryRequested.type,
  repair: repairRequested.type,
  "gpus repair": gpuRepairRequested.type,
  revive: reviveRequested.type,
};

/** These commands skip or refuse a machine that is out of service. */
const maintenanceVerbs: readonly Verb[] = ["drill", "firmware", "upgrade"];

function adviceBeforeMaintenance(verb: Verb, machine: string, site: SiteRecords): Advice | undefined {
  if (!maintenanceVerbs.includes(verb)) return undefined;
  const { asleep, quarantine, want } = site.ledger.get(machine) ?? {};
  const isOutOfService = site.incidents.has(machine) || quarantine !== undefined || (want === "off" && !asleep);
  return adviceForHold(machine, site) ?? (isOutOfService ? byHand(returnFirst(machine), machine) : undefined);
}

/**
 * The same problem, whose advice begins with what blocks its first command. Its source need not know of that.
 *
 * @param refused the runs that were refused lately, by machine
 */
export function withObstacles(problem: Problem, site: SiteRecords, refused?: ReadonlyMap<string, readonly RunSummary[]>): Problem {
  const [command] = problem.commands;
  if (!isAction(command) || command.target === undefined) return problem;
  const { target: machine, verb } = command;
  const first = eventOf[verb] ? adviceBefore(verb, machine, site) : adviceBeforeMaintenance(verb, machine, site);
  if (first) return withAdvice(problem, withCommands(first, ...problem.commands));
  if (!eventOf[verb]) return problem;
  const last = refused?.get(machine)?.find(({ event }) => builtinTypeOf(event) === eventOf[verb]);
  return afterRefusal(problem, last);
}

/** What a person must do before these guards let a run go on. The others end by themselves, or wait for something with its own entry. */
export const handsForGuard: Readonly<Record<string, string>> = {
  burst: "Find out why the machine that failed at the same time did not come back",
  firmware: "Check the update on the BMC or the console, and leave the power on while it makes progress",
  freeze: "Remove the STOP file when it is safe",
  hold: "Remove the annotation lightsout.dev/hold from its Node when the work on it is done",
  lost: "Check the machine's console: it may still be running",
  quorum: "Bring the other control planes back, and check that etcd is healthy",
  storage: "Repair the storage system until it reports healthy",
  storm: "Check the network switches and power that the unresponsive machines share",
  watts: "Power off another machine, or raise watts.limit",
};
