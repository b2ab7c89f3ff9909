import type { Evidence, QuestionCard } from "#adapters/operator/port.ts";
import {
  builtinTypeOf,
  type Drill,
  type Entry,
  type FunctionSpec,
  isRepair,
  isObject,
  isSameJson,
  type RunSummary,
  waitsFor,
} from "#events";
import type { Member } from "../../fleet/fleet.ts";

/** The fields of a value from a journal; none if it is not an object. */
export const fieldsOf = (value: unknown): Readonly<Record<string, unknown>> => (isObject(value) ? { ...value } : {});

const resultOf = (journal: readonly Entry[], step: string) =>
  journal.filter((entry) => entry.is === "done").findLast((entry) => entry.step === step);

/** The open question of a run, if it has one. */
export function cardOf(
  { function: name, key, run }: RunSummary,
  journal: readonly Entry[],
  about: { site: string; spec: FunctionSpec | undefined; member: Member | undefined; drill: Drill | undefined },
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
    // A question from an older version does not say whether it wipes.
    mustType: wipes === false ? undefined : (member?.name ?? site),
    usualMs: drill && spec?.recovery && !isRepair(builtinTypeOf(spec.on)) ? drill.offMs + drill.bootMs : undefined,
    evidence: evidenceOf(journal),
    details: Object.keys(fields).length === 0 ? plan : Object.fromEntries(rest),
  };
}

const collected = (journal: readonly Entry[]) => resultOf(journal, "collect evidence");

/** The step in which a recovery has probed its machine. */
export const probeIn = (journal: readonly Entry[]): ReturnType<typeof resultOf> => resultOf(journal, "nothing on it answers");

/** Why a run began and what it has found, each with the time at which it was recorded. */
export function evidenceOf(journal: readonly Entry[]): Evidence[] {
  const [started] = journal;
  if (started?.is !== "started") return [];
  const { lsactor, data } = started.event;
  const { openedAt, reason } = fieldsOf(data);
  const [probed, kept] = [probeIn(journal), collected(journal)];
  const { firmware, log, pods, state, watts } = fieldsOf(kept?.result);
  const { why } = fieldsOf(probed?.result);
  const line = (source: string, parts: unknown, at = started.at, between = ", ") => {
    const says = [parts].flat().filter(Boolean).join(between);
    return says === "" ? [] : [{ source, says, at }];
  };
  return [
    ...line("Ordered by", lsactor),
    ...(typeof openedAt === "string" ? line("Kubernetes", reason, Date.parse(openedAt)) : line("Reason", reason)),
    ...line("Probes", why, probed?.at),
    ...line("BMC", [state, !String(why).includes(String(firmware)) && firmware, typeof watts === "number" && `${watts}\u00a0W`], kept?.at),
    ...line("BMC log", log, kept?.at, "\n"),
    ...line("Pods on it", pods, kept?.at),
  ];
}
