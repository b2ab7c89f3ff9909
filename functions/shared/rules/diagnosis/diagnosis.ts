import type { Clue, Diagnosis, DiagnosisCode, NextStep } from "#adapters/operator/port.ts";
import { type Action, commandText, lightsout } from "#events";
import { attemptsFor } from "../repair.ts";
import { causes } from "./causes.ts";
import { allEvidence, noted } from "./evidence.ts";
import { causeOf, isDown, type Symptoms } from "./facts.ts";
import { withFence } from "./fence-advice.ts";
import { isChronic, signsSince } from "./history.ts";
import { cluesOfRepair, insteadOfRepair } from "./repair-advice.ts";
import type { Rule, RuleMatch } from "./rule.ts";
import { answers, isLongDown, reports } from "./signs.ts";

/** A diagnosis becomes `lasting` when the machine has not served for this long. The time starts again with each boot and each new sign. */
const lastingMs = 5 * 60_000;
const maxEvidence = 10;

/** With these causes pods hang in Terminating, even if the kubelet reports. */
const keepPods: readonly DiagnosisCode[] = ["runtime-down", "kubelet-down", "shutdown-stuck", "drive-failed"];

/**
 * Whether the machine has a recovery that will do nothing for it. A recovery does not power-cycle a machine that responds, and never does
 * so twice. A machine that is starting or stopping gets time to finish.
 */
export function isBeyondRecovery({ code, lasting }: Pick<Diagnosis, "code" | "lasting">, symptoms: Symptoms): boolean {
  if (!symptoms.isRecovering || code === "off") return false;
  if (code === "configuration-failed") return true;
  if (!answers(symptoms) || reports(symptoms)) return false;
  return lasting || !(symptoms.isRestarting || code === "talos-waits" || code === "shutdown-stuck");
}

/** Returns why a machine that should be serving is not; `undefined` if it is serving, or if nothing can be known. Does no I/O. */
export function diagnose(symptoms: Symptoms): Diagnosis | undefined {
  const { cluster, machine, node, now, record, seen } = symptoms;
  const trouble = record?.trouble;
  if (!trouble || cluster === "silent") return undefined;
  const down = isDown(symptoms);
  const chronic = isChronic(record, now);
  const finding = down || chronic ? firstCause(symptoms) : undefined;
  if (!finding) return undefined;
  const { code, remedy, subject, summary, earlySummary = summary } = finding;
  const repeats = code === "flapping" || code === "restarting" || !down;
  const downSince = trouble.downSince ?? now;
  // The Node may already show a boot id that the record does not have yet.
  const isNewBoot = node?.bootID && record.boots && !record.boots.ids.includes(node.bootID);
  const bootedAt = isNewBoot ? now : (trouble.bootedAt ?? 0);
  const signs = Object.values(signsSince(trouble, symptoms));
  const isExamined = record.os !== undefined || seen.power === "off";
  const cause = causeOf(machine.name, trouble);
  const lasting = repeats || (isExamined && now - Math.max(downSince, bootedAt, ...signs) >= lastingMs);
  const state = {
    ...(remedy && { remedy }),
    podsCanEnd: (seen.node === "ready" || seen.node === "not-ready") && !keepPods.includes(code) && subject !== "KernelDeadlock",
    ...(!down && { failedLastAt: new Date(Math.max(...(record.outages ?? []), ...(record.restarts ?? []))).toISOString() }),
  };
  const repair = {
    machine,
    hasTalos: symptoms.hasTalos !== false,
    diagnosis: { ...state, code },
    attempts: attemptsFor(symptoms.repairs, cause),
  };
  // Whether a repair attempt has helped is known only when its run has ended.
  const isBeingTried = repair.attempts.some(({ run }) => run === symptoms.run);
  const next = (isBeingTried ? undefined : insteadOfRepair(repair, finding.hands)) ?? nextStep(finding, lasting, symptoms);
  return {
    code,
    ...(subject !== undefined && { subject }),
    summary: lasting ? summary : earlySummary,
    cause,
    causeSince: new Date(trouble.since).toISOString(),
    since: new Date(repeats ? trouble.since : downSince).toISOString(),
    lasting,
    evidence: distinct([...finding.evidence, ...allEvidence(symptoms), ...cluesOfRepair(repair.attempts)]).slice(0, maxEvidence),
    next: withFence({ ...state, code, lasting, next, subject }, symptoms),
    ...state,
  };
}

function firstCause(symptoms: Symptoms, rules: readonly Rule[] = causes): RuleMatch | undefined {
  for (const [at, rule] of rules.entries()) {
    const finding = rule(symptoms);
    if (finding) return finding.code === "restarting" ? withNextCause(finding, symptoms, rules.slice(at + 1)) : finding;
  }
  return undefined;
}

/** Adds the next matching cause as evidence, because restarts do not explain why a machine never serves between them. */
function withNextCause(finding: RuleMatch, symptoms: Symptoms, rules: readonly Rule[]): RuleMatch {
  const next = isLongDown(symptoms) ? firstCause(symptoms, rules) : undefined;
  if (!next || next.code === "silent") return finding;
  const [clue] = next.evidence;
  const text = `between its restarts, ${next.summary}${clue ? `: ${clue.text}` : ""}`;
  return { ...finding, evidence: [noted(clue?.source ?? "history", text, symptoms), ...finding.evidence] };
}

const distinct = (all: readonly Clue[]): Clue[] => all.filter((one, at) => all.findIndex(({ text }) => text === one.text) === at);

function nextStep(finding: RuleMatch, lasting: boolean, symptoms: Symptoms): NextStep {
  const { barred, isRecovering, machine, manualStep, run } = symptoms;
  if (manualStep !== undefined) return { hands: manualStep };
  const command = awaitsInstall(finding.code, symptoms) ? lightsout("install", machine.name) : orderFor(finding, symptoms);
  if (command === undefined) return { hands: finding.hands };
  // Let the blocked recovery continue instead of suggesting a new request: the blocked run waits for a machine that is booting, and a
  // requested recovery would not.
  if (isRecovering && finding.code === "silent" && (barred === "frozen" || barred === "held"))
    return { hands: `${unbar[barred](machine.name)}. Its recovery then continues` };
  if (barred) return { hands: `${unbar[barred](machine.name)}, and then run ${commandText(command)}` };
  // If a run is working on the machine, point to that run. A stuck shutdown is an exception: only a hard power cycle can take the machine
  // over from the run that shut it down.
  const isUnderWay = run !== undefined && finding.code !== "shutdown-stuck" && !isBeyondRecovery({ ...finding, lasting }, symptoms);
  const action = isUnderWay ? lightsout("show", run) : command;
  return { command: commandText(action), action };
}

const unbar: Readonly<Record<NonNullable<Symptoms["barred"]>, (machine: string) => string>> = {
  quarantined: (machine) => `It is quarantined. When it is safe, release it (lightsout release ${machine})`,
  held: () => "It is on hold. When the work on it is done, end the hold",
  frozen: () => "Everything is frozen. When it is safe, end the freeze (lightsout unfreeze)",
  observed: (machine) => `It is in observe mode. Fix it manually, or raise its trust (lightsout trust ${machine} ask)`,
};

/** Whether a machine has never been seen in the cluster, and can be installed as it is. */
export function awaitsInstall(code: DiagnosisCode, { cluster, hasTalos, machine, node, record }: Symptoms): boolean {
  const isNew = cluster === "answers" && hasTalos === true && !node && !record?.boots;
  return isNew && (code === "maintenance-mode" || (code === "off" && machine.bmc !== undefined));
}

/** The command that can bring the machine back. */
function orderFor({ code, remedy }: RuleMatch, { isLost, machine: { bmc, mains, name }, record }: Symptoms): Action | undefined {
  const isSwitched = (bmc ?? mains) !== undefined;
  const canBeCut = mains !== undefined || (isSwitched && bmc?.can?.includes("off") !== false);
  if (code === "off") return isSwitched ? lightsout("power on", name) : undefined;
  if (code === "silent") return isLost && canBeCut ? lightsout("recover", name) : undefined;
  if (code === "shutdown-stuck") return canBeCut ? lightsout("power cycle", name, "--hard") : undefined;
  const isReached = canBeCut || record?.os?.talos === "ours";
  return remedy && remedy.level !== "hands" && isReached ? lightsout("repair", name) : undefined;
}
