import { orderedBy } from "../../bus/chain.ts";
import type { Act, ActIntent, Guard, Observation } from "../../runs/function.ts";
import { interruptionOf, sinceBeginning, withValidApprovals } from "../../runs/interruptions.ts";
import type { Verdict } from "../../runs/journal.ts";
import { countRestarts, hasCut, isAttempt, openObligations } from "../../runs/journal-queries.ts";
import { needlessCode } from "../../runs/outcome.ts";
import { switchesOn } from "../../runs/permit.ts";
import { actText } from "../../runs/run-words.ts";
import { guardQuestionPrefix } from "../../runs/step-names.ts";
import { standingOrderCode } from "../../state/ledger.ts";
import { DeniedError, explain, LightsoutError, RefusedError, UnsupportedError } from "../../util/errors.ts";
import { ifAnswered } from "../../util/readings.ts";
import { approvedIn, settled } from "../approved.ts";
import type { RunContext } from "../context.ts";
import { RunEnd } from "../control.ts";
import type { BuiltinAct, BuiltinApproval } from "../needless.ts";
import { outcomesOf, positionWithRetry } from "./act-journal.ts";
import { decide, denialText, overtaken } from "./approve.ts";
import { sinceExpiry, verdictAfterExpiry } from "./expiry.ts";
import { unlessEnded } from "./limited-work.ts";
import { defaultLimitMs } from "./limits.ts";
import { askToRepeat, repeatOf } from "./repeats.ts";
import { endIfNeedless } from "./restarted.ts";
import { isOutage, pauseOf, probeOnce } from "./waits.ts";

/** How soon a held-back act asks the guards again if nothing wakes it. The interval grows with the wait. */
const recheckMs = 15_000;
/** A shorter delay, such as an election in etcd, is not worth postponing an act for. */
const shortWaitMs = 60_000;
/** How long an operator has to answer a guard's approval request. */
const askMs = 24 * 3_600_000;

/** For acts that are only planned or shown: replaces reserving guards by their previews, and leaves out those without a preview. */
export const previews = (guards: readonly Guard[]): readonly Guard[] =>
  guards.flatMap((guard): Guard[] => {
    if (!guard.reserves) return [guard];
    return guard.preview ? [{ name: guard.name, check: guard.preview, ...(guard.concerns && { concerns: guard.concerns }) }] : [];
  });

/** The verdict of a guard that has thrown: `wait`, or `refuse` if waiting cannot help. */
export function verdictOfError(guard: string, error: unknown): Verdict {
  const reason = explain(error);
  // Waiting does not bring a machine back into the inventory.
  if (error instanceof LightsoutError && error.code === "LO_UNKNOWN_MACHINE") return { guard, says: "refuse", quarantine: true, reason };
  // Waiting does not give a machine a capability that it lacks.
  if (error instanceof UnsupportedError) return { guard, says: "refuse", reason };
  return { guard, says: "wait", code: "unchecked", reason: `could not check: ${reason}`, ...(isOutage(error) && { outage: true }) };
}

/**
 * Asks every guard. If a guard throws, its verdict is that of `verdictOfError`.
 *
 * @param leftBehind aborts if the run has ended without waiting for the verdicts. The new reservations are then released
 */
export async function askGuards(guards: readonly Guard[], intent: ActIntent, leftBehind?: AbortSignal): Promise<Verdict[]> {
  const verdicts: Verdict[] = [];
  const ask = async (guard: Guard) => {
    try {
      verdicts.push(settled({ guard: guard.name, ...(await guard.check(intent)) }, intent.approved));
    } catch (error) {
      verdicts.push(verdictOfError(guard.name, error));
    }
  };
  const reserving = guards.filter((item) => item.reserves);
  for (const guard of guards.filter((item) => !item.reserves)) await ask(guard);
  // If the act is only observed, all verdicts are recorded, so that people can decide whether to give the machine more trust.
  if (worst(verdicts)?.says === "observe") for (const guard of previews(reserving)) await ask(guard);
  if (leftBehind?.aborted || verdicts.some(({ says }) => says !== "allow")) return verdicts;
  // Reserving guards are asked one after the other, and none after one that objects: a needless reservation could block other runs.
  const reserved: Guard[] = [];
  for (const guard of reserving) {
    // Only reservations made just now are given back. A run that has already acted keeps those that it had before.
    const had = !intent.first && ((await guard.has?.(intent).catch(() => true)) ?? true);
    await ask(guard);
    const isAllowed = verdicts.at(-1)?.says === "allow";
    if (isAllowed && !had) reserved.push(guard);
    if (!isAllowed || leftBehind?.aborted) {
      for (const earlier of reserved) await earlier.giveBack?.(intent).catch(() => undefined);
      break;
    }
  }
  return verdicts;
}

/**
 * Asks all guards about an act now. Returns their verdicts if all allow it. Otherwise waits for the guard that holds the act back, or for a
 * person's answer, and returns `undefined`: time has passed, so the caller must observe the machine again. Throws if a guard refuses,
 * or if the run's restart is no longer needed.
 */
export async function judge(
  context: RunContext,
  step: string,
  act: Pick<BuiltinAct, "machine" | "verb"> & Partial<BuiltinAct>,
  observed: Observation,
): Promise<readonly Verdict[] | undefined> {
  const { journal, runtime, control, spec } = context;
  control.boundary();
  await endIfNeedless(context);
  const repeat = await repeatOf(context);
  const expired = verdictAfterExpiry(journal.entries, act.verb, observed);
  // Nothing is reserved for a restart that still needs a person's approval.
  const guards = repeat || expired ? previews(runtime.guards) : runtime.guards;
  const intent = intentOf(context, step, act, observed);
  const verdicts = await unlessEnded(context, async (leftBehind) => {
    const refusals = await laterRefusals(runtime.guards, intent);
    return refusals.length > 0 ? refusals : askGuards(guards, intent, leftBehind);
  });
  // A run that takes the machine over changes the ledger first, which can make the guards object. If this run was ended for that reason
  // meanwhile, the end takes priority over the verdicts.
  control.boundary();
  // The expiry comes last, because the approval of any guard's request answers it too.
  if (expired) verdicts.push(expired);
  const held = worst(verdicts);
  const wouldAsk = held ? held.says === "ask" : repeat;
  // The reserving guards have not been asked yet, and they refuse an operator's request where an automatic run would wait.
  if (wouldAsk && orderedBy(context.event) !== undefined) await context.checkPlan();
  if (repeat && wouldAsk) return askToRepeat(context, repeat, verdicts);
  if (!held) return verdicts;
  const reason = `${held.guard}: ${held.reason}`;
  if (held.says !== "wait") await journal.append({ is: "judged", step, verdicts });
  const end = await endByVerdict(context, intent, held);
  if (end) throw end;
  const before = journal.entries.findLastIndex((entry) => entry.is !== "waiting" || entry.step !== step);
  const waitsSince = journal.entries[before + 1]?.at ?? runtime.clock.now();
  const isLongWait = held.says === "ask" || (held.code !== "unchecked" && runtime.clock.now() - waitsSince >= shortWaitMs);
  if (isLongWait && observed.is === "not-done" && (await act.postponesFor?.(held.guard).catch(() => false))) {
    await recordSkip(context, step, { code: "postponed", seen: `nothing was sent yet: ${reason}` });
    return undefined;
  }
  if (held.says === "ask") {
    if (await skipInsteadOfAsking(context, step, act.whyNotAsk)) return undefined;
    const plan = {
      function: spec.id,
      machine: act.machine,
      acts: spec.acts,
      because: held.reason,
      ...(held.about && { about: held.about }),
    };
    // An approval of the cordon covers the actions after it, so the approval request says what the whole run does.
    const hasBegun =
      switchesOn(act.verb) || sinceBeginning(journal.entries).some((entry) => entry.is === "intent" && entry.verb !== "cordon");
    const warning = expired && held !== expired ? `${expired.reason}. ` : "";
    const ask = `${(!hasBegun && (await spec.question?.(act.machine))) || questionAbout(act, spec.id)} ${warning}${held.reason}`;
    const wipes = spec.acts.some((verb) => verb === "os-reset" || verb === "configure");
    const withdrawal = withdrawalOf(runtime.guards, held.guard, intent, act.whyNotAsk, expired && (act.before ?? act.observe));
    const answer = await decide(context, `${guardQuestionPrefix}${held.guard}`, { ask, plan, wipes, ...withdrawal, withinMs: askMs });
    if (!answer.approved && answer.who !== overtaken) throw new DeniedError(`the request to ${actText(act)}: ${denialText(answer)}`);
    return undefined;
  }
  const { behind, guard } = held;
  const last = journal.entries.at(-1);
  if (last?.is !== "waiting" || last.guard !== guard || last.reason !== reason)
    await journal.append({ is: "waiting", step, reason, guard, paused: true, ...(held.outage && { outage: true }) });
  const pause = pauseOf(context, waitsSince, recheckMs);
  context.show({ status: "waiting", reason, guard, behind, step, nextWake: runtime.clock.now() + pause });
  await control.wait(pause);
  return undefined;
}

/** The error with which this verdict ends the run; `undefined` if the run waits or asks. */
export async function endByVerdict({ journal, runtime, spec }: RunContext, intent: ActIntent, held: Verdict): Promise<Error | undefined> {
  const { code, guard, quarantine = false, reason, says } = held;
  if (code === standingOrderCode) return new GuardRefusal(reason, false);
  if (code === needlessCode) return new RefusedError(reason, { code });
  if (says === "refuse") return new GuardRefusal(`the request to ${actText(intent)} was refused by ${guard}: ${reason}`, quarantine);
  if (says !== "observe") return undefined;
  const planned = await runtime.planActs?.(spec.id, intent.machine, journal.entries);
  const would = `would ${planned ?? `run ${spec.acts.join(", ")} on ${intent.machine}`}`;
  const what = intent.first ? would : `stopped before it would ${actText(intent)}`;
  return new RunEnd({ kind: "finish", status: "observed", reason: `${what}; ${reason}` });
}

/** Records the action as not needed if `whyNotAsk` gives a reason, and returns whether it did. A test that fails skips nothing. */
async function skipInsteadOfAsking(context: RunContext, step: string, whyNotAsk: BuiltinAct["whyNotAsk"]): Promise<boolean> {
  const looked = whyNotAsk && (await probeOnce(context, whyNotAsk, defaultLimitMs(context.spec, recheckMs), { isPartOfWait: true }));
  if (!looked || !("found" in looked) || looked.found === null) return false;
  await recordSkip(context, step, { code: "not-needed", seen: looked.found });
  return true;
}

async function recordSkip(context: RunContext, step: string, { code, seen }: Required<Pick<Observation, "code" | "seen">>): Promise<void> {
  const attempt = outcomesOf(context.journal.entries, step).length + 1;
  const position = await positionWithRetry(context);
  await context.journal.append({ is: "outcome", step, attempt, result: "already", seen, code, position });
}

/** The approval request for one action. It names the function only if that says more than the action. */
function questionAbout(act: Pick<Act, "machine" | "verb">, functionId: string): string {
  return `May Lightsout ${actText(act)}${functionId === act.verb ? "" : ` as part of ${functionId}`}?`;
}

/**
 * Returns the test that withdraws a guard's open approval request, or `undefined` if only an answer or a timeout ends the request.
 *
 * @param observe if given, the request is also withdrawn when somebody else has brought about the action's effect
 */
function withdrawalOf(
  guards: readonly Guard[],
  asker: string,
  intent: ActIntent,
  whyNotAsk: BuiltinAct["whyNotAsk"],
  observe: Act["observe"] | undefined,
): Pick<BuiltinApproval, "needless" | "backsOff"> | undefined {
  const tests = guards.flatMap((guard) => guard.interrupts?.(intent) ?? []);
  if (observe) tests.push(async (signal) => (await observe(signal)).is === "done");
  // A guard's own check may back off, as it does while the guard says `wait`. An `interrupts` test must not, because a machine that starts
  // must be noticed immediately.
  const backsOff = tests.length === 0;
  const own = guards.find(({ name, withdrawsQuestions }) => withdrawsQuestions && name === asker);
  if (own) tests.push(async () => !["ask", "wait"].includes((await own.check(intent)).says));
  if (whyNotAsk) tests.push(async (signal) => (await whyNotAsk(signal)) !== null);
  if (tests.length === 0) return undefined;
  const needless = async (signal: AbortSignal): Promise<boolean> => {
    for (const test of tests) if (await ifAnswered(() => test(signal))) return true;
    return false;
  };
  return { needless, backsOff };
}

/**
 * Checks before the first action whether a guard would refuse a later action, so that a machine is not taken out of service for work that
 * cannot be done. A guard that would only wait or ask does not count, because it may allow the action by then.
 */
export async function laterRefusals(guards: readonly Guard[], intent: ActIntent): Promise<Verdict[]> {
  if (!intent.first) return [];
  const later = intent.function.certain.filter((verb) => verb !== intent.verb);
  const lasting = guards.filter(({ reserves }) => !reserves);
  const verdicts = await Promise.all(later.map((verb) => askGuards(lasting, { ...intent, verb, isLater: true })));
  return verdicts.flat().filter(({ says }) => says === "refuse");
}

/** Whether a guard would hold back the function's first act now. Does not wait, ask a person or record anything. */
export async function wouldHold(context: RunContext, step: string): Promise<boolean> {
  const [verb] = context.spec.acts;
  if (verb === undefined) return false;
  const intent = intentOf(context, step, { machine: context.name.key, verb }, { is: "not-done", seen: "under way" });
  const guards = context.runtime.guards.filter((guard) => !guard.reserves);
  return worst(await askGuards(guards, intent)) !== undefined;
}

/** Asks every guard once more, without waiting. Returns the verdicts if all allow the act. */
export async function stillAllowed(
  context: RunContext,
  step: string,
  act: Pick<Act, "machine" | "verb">,
  observed: Observation,
): Promise<readonly Verdict[] | undefined> {
  const intent = intentOf(context, step, act, observed);
  const verdicts = await unlessEnded(context, (leftBehind) => askGuards(context.runtime.guards, intent, leftBehind));
  return worst(verdicts) ? undefined : verdicts;
}

/** Builds the `ActIntent` that the guards check for an action of this run. */
export function intentOf(context: RunContext, step: string, act: Pick<Act, "machine" | "verb">, observed: Observation): ActIntent {
  const entries = sinceBeginning(context.journal.entries);
  return {
    run: context.name.run,
    function: context.spec,
    event: context.event,
    step,
    machine: act.machine,
    verb: act.verb,
    // A restart of the BMC leaves nothing on the machine that the run must finish.
    first: !entries.some((entry) => (isAttempt(entries, entry) && entry.verb !== "reset-controller") || entry.is === "obliged"),
    hasCut: hasCut(entries),
    isHalfInstalled: openObligations(context.journal.entries).some(({ kind }) => kind === "half-installed"),
    restarts: countRestarts(entries),
    approved: approvedIn(sinceExpiry(withValidApprovals(entries)), interruptionOf(entries) !== undefined),
    observed,
  };
}

/** A guard refused the action. With `quarantine`, the machine is quarantined until an operator releases it. */
class GuardRefusal extends RefusedError {
  readonly quarantine: boolean;
  constructor(message: string, quarantine: boolean) {
    super(message, { code: "LO_GUARD" });
    this.quarantine = quarantine;
  }
}

const severity = ["refuse", "observe", "wait", "ask"] as const;

/** The verdict that decides what a run does; `undefined` if all allow the act. */
export function worst<Judged extends Pick<Verdict, "says">>(verdicts: readonly Judged[]): Judged | undefined {
  for (const says of severity) {
    const found = verdicts.find((verdict) => verdict.says === says);
    if (found) return found;
  }
  return undefined;
}
