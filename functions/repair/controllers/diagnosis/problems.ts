import { causeText, type DiagnosisCode } from "#adapters/operator/port.ts";
import { type Advice, type DiagnosedMachine, fenceCommand, isRestarting, lightsout, type ManualCode, program } from "#events";
import { type MachineFacts, symptomsOf } from "../../../shared/fleet/status.ts";
import { awaitsInstall, isBeyondRecovery } from "../../../shared/rules/diagnosis/diagnosis.ts";
import { offersFence } from "../../../shared/rules/diagnosis/fence-advice.ts";
import { attemptsFor } from "../../../shared/rules/repair.ts";
import { type Diagnosed, type DiagnosisSources, readDiagnosed } from "./diagnoses.ts";

/**
 * A machine that has not served for this long is put on the attention list, even if a run is working on it. The list is up to three minutes
 * behind.
 */
const overdueMs = 12 * 60_000;
/** The diagnoses that only say that a machine is down. */
const plain: readonly DiagnosisCode[] = ["silent", "off", "no-node"];
const deadHardware: readonly DiagnosisCode[] = ["drive-failed", "part-failed", "node-problem"];
const classOf: Readonly<Partial<Record<DiagnosisCode, DiagnosedMachine["is"]>>> = {
  off: "off",
  "gpus-missing": "missing-gpus",
  "configuration-failed": "misconfigured",
  "etcd-unhealthy": "etcd",
  flapping: "intermittent",
  restarting: "intermittent",
};

const isOverdue = ({ health, now }: MachineFacts): boolean => now - (health?.trouble?.downSince ?? now) >= overdueMs;

/** Returns a function that reads the diagnoses for the attention list, by machine. */
export function findSick(sources: DiagnosisSources): () => Promise<ReadonlyMap<string, DiagnosedMachine> | undefined> {
  return async () => {
    const { cluster } = sources.ports;
    // While the cluster does not respond, there is no way to know that a problem has ended, so return no result.
    if (!cluster.absent && !cluster.seen()?.reachable) return undefined;
    return new Map([...(await readDiagnosed(sources))].map(([machine, diagnosed]) => [machine, describeDiagnosed(diagnosed)]));
  };
}

/** A diagnosis as the attention list and `nextAction` use it. */
export function describeDiagnosed(diagnosed: Diagnosed): DiagnosedMachine {
  const { diagnosis, facts } = diagnosed;
  const { code, evidence, lasting, since, subject, summary } = diagnosis;
  const readiness = facts.node?.ready === "true" ? "ready" : "not-ready";
  return {
    machine: facts.machine.name,
    kind: plain.includes(code) ? "down" : "sick",
    subject: subject === undefined ? code : `${code}/${subject}`,
    is: classOf[code],
    part: code === "drive-failed" || code === "part-failed" ? subject : code === "gpus-missing" ? "gpu" : undefined,
    summary,
    cause: causeText(diagnosis),
    evidence,
    since,
    advice: adviceFor(diagnosed),
    fix: fixOf(diagnosed),
    node: facts.node ? readiness : "absent",
    isLasting: lasting,
    isExamined: facts.health?.os !== undefined,
    isOverdue: isOverdue(facts),
    isUrgent: code === "etcd-unhealthy" || subject === "etcd",
    isBeyondRecovery: isBeyondRecovery(diagnosis, symptomsOf(facts)),
    isHeld: Boolean(facts.hold),
    isQuarantined: facts.entry.quarantine !== undefined,
    needsPerson: needsPerson(diagnosed),
    ...(isDownForRestart(diagnosed) && restarting),
  };
}

/** A run's own power cut is no fault. The subject stays the same throughout the restart, so that the problem keeps its id. */
const restartText = "Lightsout is restarting the machine";
const restarting = { subject: "silent", is: undefined, summary: restartText, cause: restartText, evidence: [] };

const isDownForRestart = ({ diagnosis: { code }, facts: { run } }: Diagnosed): boolean =>
  (code === "off" || code === "silent") && run !== undefined && isRestarting(run);

function fixOf({ diagnosis: { next, remedy } }: Diagnosed): DiagnosedMachine["fix"] {
  if (!remedy) return undefined;
  if (remedy.level === "hands") return "manual";
  return next.action ? "repair" : "repair-blocked";
}

/** Whether waiting is useless: the machine is not booting, its recovery will do nothing, and no automatic repair will follow. */
function isLeftToOperator({ diagnosis, facts }: Diagnosed): boolean {
  const mayHeal = facts.health?.trouble?.bootedAt !== undefined || facts.machine.repair !== undefined;
  return !mayHeal && diagnosis.remedy !== undefined && isBeyondRecovery(diagnosis, symptomsOf(facts));
}

function needsPerson({ diagnosis, facts }: Diagnosed): boolean {
  if (facts.hold) return false;
  if (isLeftToOperator({ diagnosis, facts })) return true;
  // A run that is blocked by a guard is not helping an unhealthy machine.
  const isHeldBack = facts.run?.guard !== undefined && !plain.includes(diagnosis.code);
  const mayBeHelped = facts.run !== undefined && !isHeldBack && !isBeyondRecovery(diagnosis, symptomsOf(facts));
  return classOf[diagnosis.code] === "intermittent" || isOverdue(facts) || (diagnosis.lasting && !mayBeHelped);
}

function manualCodeOf({ diagnosis: { code }, facts }: Diagnosed): ManualCode {
  if (facts.isAttested) return "leave-off";
  if (symptomsOf(facts).barred) return "other";
  if (code === "off") return "power-on";
  return code === "shutdown-stuck" ? "power-cycle" : "check-machine";
}

/** The advice for the operator. The diagnosis's next step comes first, followed by the ways to restart the machine without a repair. */
function adviceFor({ diagnosis, facts }: Diagnosed): Advice {
  const { cause, code, next, remedy } = diagnosis;
  const { address, bmc, mains, name, node } = facts.machine;
  const why = lightsout("why", name);
  const hands = next.hands === undefined ? {} : { hands: next.hands, manual: { code: manualCodeOf({ diagnosis, facts }), machine: name } };
  if (code === "configuration-failed" && facts.health?.os?.misconfiguration?.isDeclared)
    return { ...hands, commands: [why, lightsout("config apply", name)] };
  // A machine that looks new may have been installed before Lightsout knew it.
  if (!facts.run && awaitsInstall(code, symptomsOf(facts)))
    return { ...hands, commands: [lightsout("install", name), why, ...(code === "off" ? [lightsout("power on", name)] : [])] };
  if (offersFence(diagnosis, symptomsOf(facts))) {
    // Suggest fencing first only for broken hardware on a worker machine. Other causes are investigated on the running machine, and a
    // control plane may still be serving etcd.
    const comesFirst = deadHardware.includes(code) && facts.machine.role === "worker" && !facts.run;
    return { ...hands, commands: comesFirst ? [fenceCommand(name), why] : [why, fenceCommand(name)] };
  }
  if (!next.action) return { ...hands, commands: [why] };
  const wasRestarted = attemptsFor(facts.repairs, cause).some(({ level }) => level === "restart");
  const hard = facts.node?.ready === "true" ? [] : ["--hard"];
  const others = [
    ...(remedy?.level === "restart" && !wasRestarted && facts.health?.os?.status
      ? [program("talosctl", "-n", address ?? node, "service", remedy.service, "restart")]
      : []),
    ...(remedy && (bmc ?? mains) ? [lightsout("power cycle", name, ...hard)] : []),
  ];
  return { ...hands, commands: [next.action, why, ...others] };
}
