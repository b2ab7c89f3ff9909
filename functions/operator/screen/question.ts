import type { QuestionCard, QuestionEvidence } from "#adapters/operator/port.ts";
import {
  builtinTypeOf,
  type Drill,
  type Entry,
  type FunctionSpec,
  harmless,
  isObject,
  isRepair,
  isSameJson,
  nameToConfirm,
  personText,
  type RunSummary,
  waitsFor,
} from "#events";
import type { Member } from "../../shared/fleet/fleet.ts";
import { evidenceStep, fieldsOf, lastFinding } from "../../shared/rules/journals.ts";

const resultOf = (journal: readonly Entry[], step: string) =>
  journal.filter((entry) => entry.is === "done").findLast((entry) => entry.step === step);

/** The open approval request of a run, if it has one. */
export function cardOf(
  { function: name, key, run }: RunSummary,
  journal: readonly Entry[],
  about: { site: string; spec: FunctionSpec | undefined; member: Member | undefined; drill: Drill | undefined; isBuiltin: boolean },
): Omit<QuestionCard, "steps"> | undefined {
  const asked = waitsFor(journal);
  if (asked?.is !== "asked") return undefined;
  const { drill, member, site, spec } = about;
  const { ask, at, digest, except, from, nonce, plan, step, until, wipes } = asked;
  const fields = fieldsOf(plan);
  const because = typeof fields.because === "string" ? fields.because : undefined;
  const shown: typeof fields = { function: name, machine: key, acts: spec?.acts, because, evidence: collected(journal)?.result };
  const rest = Object.entries(fields).filter(([field, value]) => !isSameJson(shown[field], value));
  return {
    ...{ id: nonce, run, step, digest, ask, from, except, at, until, because },
    machine: member?.name,
    // An approval request from an older version does not say whether it wipes a disk, so assume that it does.
    mustType: wipes === false ? undefined : (member?.name ?? site),
    confirm: nameToConfirm(step, key),
    usualMs: drill && spec?.recovery && !isRepair(builtinTypeOf(spec.on)) ? drill.offMs + drill.bootMs : undefined,
    evidence: [...orderIn(journal), ...findingsOf(journal)],
    details: Object.keys(fields).length === 0 ? plan : wipeFirst(Object.fromEntries(rest), about.isBuiltin),
  };
}

/** A plan that wipes a disk begins with that disk. `installs` names the version and the role, so they are not repeated. */
function wipeFirst(plan: Readonly<Record<string, unknown>>, isBuiltin: boolean): unknown {
  if (!isBuiltin || !isObject(plan.disks)) return plan;
  const { disks, role: _role, version: _version, ...others } = plan;
  const { wiped, kept, unread, declared, machine, installs, version: _, ...more } = fieldsOf(disks);
  return { wiped, kept, unread, declared, identity: machine, installs, ...more, ...others };
}

export const collected = (journal: readonly Entry[]): ReturnType<typeof resultOf> => resultOf(journal, evidenceStep);

/** The step in which a recovery has probed its machine. */
export const probeIn = (journal: readonly Entry[]): ReturnType<typeof resultOf> => lastFinding(journal);

function line(source: string, parts: unknown, at = 0, between = ", "): QuestionEvidence[] {
  const says = [parts].flat().filter(Boolean).map(String).map(harmless).join(between);
  return says === "" ? [] : [{ source, says, at }];
}

/** Who requested a run and why, or what Kubernetes reported about an unresponsive machine. */
function orderIn([started]: readonly Entry[]): QuestionEvidence[] {
  if (started?.is !== "started") return [];
  const { openedAt, reason } = fieldsOf(started.event.data);
  return [
    ...line(started.event.lsauto ? "Caused by" : "Requested by", started.event.lsactor && personText(started.event.lsactor), started.at),
    ...(typeof openedAt === "string" ? line("Kubernetes", reason, Date.parse(openedAt)) : line("Reason", reason, started.at)),
  ];
}

/** What a run has found, each with the time at which it was recorded. */
export function findingsOf(journal: readonly Entry[]): QuestionEvidence[] {
  const probed = probeIn(journal);
  const kept = collected(journal);
  const { firmware, log, pods, state, watts } = fieldsOf(kept?.result);
  return [
    ...line("Probes", fieldsOf(probed?.result).why, probed?.at),
    ...line("BMC", [state, firmware, typeof watts === "number" && `${watts}\u00a0W`], kept?.at),
    ...line("BMC log", log, kept?.at, "\n"),
    ...line("Pods", pods, kept?.at),
  ];
}
