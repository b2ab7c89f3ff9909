import type { Act, ActOutcome, Observation } from "../../runs/function.ts";
import type { Fact, Verdict } from "../../runs/journal.ts";
import { openObligations, switchesPower, unansweredBefore } from "../../runs/journal-queries.ts";
import { codeOfAct } from "../../runs/outcome.ts";
import { leftUndoneResult } from "../../runs/step-titles.ts";
import { humanDuration, milliseconds } from "../../util/duration.ts";
import { LightsoutError, TerminalError } from "../../util/errors.ts";
import type { RunContext } from "../context.ts";
import { RunEnd } from "../control.ts";
import { attemptsOf, latest, outcome, outcomesOf, park, positionWithRetry, uncountedMs, wasAttempted } from "./act-journal.ts";
import { judge, stillAllowed } from "./ask-guards.ts";
import { unlessEnded, withinTime } from "./limited-work.ts";
import { backstop, limitsOf } from "./limits.ts";
import { observeUntilKnown } from "./observe-before.ts";
import { gateDeadlineMs, type Performed, perform } from "./perform.ts";
import { settle, settleOpenIntent, type Times } from "./settle.ts";
import { withSlot } from "./slots.ts";
import { mayStall, stall } from "./stall.ts";

type Outcome = Extract<Fact, { is: "outcome" }>;

/** If an act waits longer than this for a slot, the machine is observed and the guards are asked again. */
const judgedForMs = 5000;
/** If the guards take longer than this, the conditions of an act are checked again. */
const observedForMs = 20_000;
/** The shortest pause after an action was too late to be sent, or was refused temporarily. Retrying sooner has crashed BMCs. */
const againMs = 5000;
/** The pause after a temporary refusal grows the longer the refusals last, up to this limit. */
const longestPauseMs = 60_000;
/** The same limit for a stalled recovery, which may retry for days. */
const longestStalledPauseMs = 10 * 60_000;
/** If an action still misses its gate deadline after this long, the run is parked, or skips the action if it is optional. */
const lateForMs = 15 * 60_000;

/**
 * Implements `step.act`: journals the intent, performs the act and records the outcome. The act is repeated only after an observation has
 * shown that it did not happen. If the outcome cannot be determined, the run is parked.
 */
export async function actStep(context: RunContext, step: string, act: Act, attempts: number): Promise<ActOutcome> {
  const times = validate(context, step, act);
  await applyDecision(context, step);
  if (latest(context, step, "done")) return leftUndone(context, step, act);
  const settled = latest(context, step, "outcome");
  if (settled?.result === "done" || settled?.result === "already") return resultOf(settled);

  await settleOpenIntent(context, step, act, times);
  for (;;) {
    const last = latest(context, step, "outcome");
    if (last?.result === "done" || last?.result === "already") return recorded(context, last);
    // An urgent request is taking the machine over, so end the run now. Parking it to ask an operator would be pointless.
    if (context.control.isUrgent) context.control.boundary();
    const tried = attemptsOf(context, step);
    if ((act.within !== undefined || act.mayFail) && (last?.result === "cannot-tell" || tried >= attempts))
      return skipAct(context, step, act);
    if (last?.result === "cannot-tell" && act.verb === "power-on" && mayStall(context, act)) {
      // The machine's return or its BMC will show the outcome. A parked run would leave the taint on a machine that is back.
      const seen = await observeUntilKnown(context, step, { ...act, before: act.observe }, times);
      await outcome(context, last, seen, seen.is === "done");
      continue;
    }
    if (last?.result === "cannot-tell") return park(context, step, `it is unknown whether ${act.verb} happened (${last.seen})`, [act.undo]);
    if (tried >= attempts && last && act.refusal) throw await act.refusal(last.seen);
    if (tried >= attempts)
      return park(context, step, `${act.verb} had no effect after ${tried} attempts (last seen: ${last?.seen ?? "nothing"})`, [act.undo]);
    const before = await observeUntilKnown(context, step, act, times);
    context.control.boundary();
    if (before.is === "cannot-tell") return skipAct(context, step, act, before);
    const obstacle = await attempt(context, step, act, times, before);
    if (obstacle === "late" && !mayStall(context, act) && uncountedMs(context, step) > lateForMs) {
      const late = `${act.verb} could not be sent for ${humanDuration(lateForMs)}: ${latest(context, step, "outcome")?.seen}`;
      return act.within === undefined && !act.mayFail ? park(context, step, late) : skipAct(context, step, act);
    }
  }
}

function leftUndone(context: RunContext, step: string, { mayFail }: Act): ActOutcome {
  const last = latest(context, step, "outcome");
  const hasFailed = mayFail && last?.result === "not-done" && last.sent !== false;
  const isUnconfirmed = last?.result === "cannot-tell";
  const what = isUnconfirmed ? "it was sent, but could not be confirmed" : "it was not done or could not be confirmed in time";
  const seen = [what, latest(context, step, "done")?.seen].filter(Boolean).join(": ");
  return { result: "left-undone", seen, ...(isUnconfirmed && { isUnconfirmed }), ...(hasFailed && { failure: last.seen }) };
}

/** Continues the run without the act. This is recorded, so that a resumed run does not perform the act later. */
async function skipAct(context: RunContext, step: string, act: Act, unreadable?: Observation): Promise<ActOutcome> {
  const seen = [latest(context, step, "outcome")?.seen, unreadable?.seen].filter(Boolean).join("; then ");
  await context.journal.append({ is: "done", step, result: leftUndoneResult, seen });
  return leftUndone(context, step, act);
}

/** Returns the times of an act. Throws if they are unsafe, or if this run may not perform the act. */
function validate(context: RunContext, step: string, act: Act): Times {
  const { spec, name } = context;
  const limits = limitsOf(spec, act);
  const least = gateDeadlineMs + limits.timeoutMs + milliseconds(act.latency ?? "5s");
  const times = { ...limits, settleMs: milliseconds(act.settle), everyMs: milliseconds(act.every ?? "2s"), inFlightMs: least };
  if (times.settleMs < least) {
    throw new LightsoutError(
      "LO_SETTLE",
      `step "${step}": settle ${act.settle} is shorter than gate deadline + timeout + latency (${least / 1000} s)`,
      {
        hint: "Increase settle, or a stalled instance could send the request after another instance has checked the machine",
      },
    );
  }
  if (!spec.acts.includes(act.verb)) {
    throw new LightsoutError("LO_ACT_UNDECLARED", `step "${step}": function ${spec.id} does not declare the action ${act.verb}`, {
      hint: `Add "${act.verb}" to its acts`,
    });
  }
  if (act.machine !== name.key) {
    throw new LightsoutError("LO_ACT_FOREIGN", `step "${step}" acts on ${act.machine}, but this run has claimed ${name.key}`, {
      hint: "Emit an event for the other machine instead",
    });
  }
  return times;
}

/** Records a person's decision about a parked act as its outcome, because the outcome could not be observed. */
async function applyDecision(context: RunContext, step: string): Promise<void> {
  const word = latest(context, step, "intent", "outcome", "parked", "word");
  if (word?.is !== "word") return;
  if (word.word === "abandon") throw new RunEnd({ kind: "finish", status: "cancelled", reason: `abandoned by ${word.who}` });
  const is = word.word === "happened" ? "done" : "not-done";
  // Attempts are numbered across the whole journal. Use 0 if the step has no outcome since the last interruption, so that the decision does
  // not apply to an attempt from before the interruption.
  const attempt = latest(context, step, "outcome") ? outcomesOf(context.journal.entries, step).length : 0;
  await outcome(context, { step, attempt }, { is, seen: `${word.who} says: ${word.word}` }, is === "done");
}

function recorded(context: RunContext, outcome: Outcome): ActOutcome {
  if (context.runtime.replay) throw new RunEnd({ kind: "replay" });
  return resultOf(outcome);
}

function resultOf(outcome: Outcome): ActOutcome {
  const code = codeOfAct(outcome);
  return { result: outcome.result === "already" ? "already" : "done", seen: outcome.seen, ...(code && { code }) };
}

async function attempt(context: RunContext, step: string, act: Act, times: Times, before: Observation): Promise<Performed["unsent"]> {
  const { clock } = context.runtime;
  if (before.is === "not-done") refuseIfUnanswered(context, act);
  const observedAt = clock.mono();
  const verdicts = await judge(context, step, act, before);
  if (!verdicts) return undefined;
  if (before.is === "done") {
    const position = await positionWithRetry(context);
    const attempts = outcomesOf(context.journal.entries, step).length;
    // After an earlier attempt by this run, it is unknown whether that attempt or somebody else caused the state. An action that is no
    // longer needed must be recorded as `already`: `done` would record a restart in the ledger, which fulfils other restart requests.
    const result = !wasAttempted(context, step) || before.isNeedless ? "already" : "done";
    const { code, seen } = before;
    await context.journal.append({ is: "outcome", step, attempt: attempts + 1, result, seen, ...(code && { code }), position });
    return undefined;
  }
  // On a slow BMC the guards take a minute, in which the act may have become needless. An act with short limits is in haste.
  const isStale = act.before && times.observeMs >= milliseconds(backstop) && clock.mono() - observedAt > observedForMs;
  if (isStale && (await observeAgain(context, act, times))?.is !== "not-done") return undefined;
  const judged = clock.mono();
  // Waits for a slot before the intent is written: a request must be sent within seconds of its intent, and a mass outage fills the slots.
  const slot = Promise.withResolvers<void>();
  const sending = withSlot(context, async () => {
    slot.resolve();
    context.control.boundary();
    const now = clock.mono() - judged < judgedForMs ? { before, verdicts } : await judgeAgain(context, step, act, times);
    context.control.boundary();
    return now && send(context, step, act, times, now);
  });
  await unlessEnded(context, () => Promise.race([slot.promise, sending]));
  const sent = await sending;
  if (sent) await conclude(context, step, act, times, sent);
  return sent?.unsent;
}

/** Ends the run if an earlier power act through another interface has an unknown outcome. */
function refuseIfUnanswered({ journal }: RunContext, { machine, verb }: Act): void {
  const open = unansweredBefore(journal.entries, verb);
  if (!open) return;
  throw new TerminalError(`${verb} was not sent to ${machine}: an earlier ${open.verb} got no response and may still take effect`, {
    hint: "Check the machine. After a request gets no response, Lightsout uses no other power method to power it on or restart it",
  });
}

/** The machine's state before the act, and the guards' verdicts on the act. */
interface Judged {
  readonly before: Observation;
  readonly verdicts: readonly Verdict[];
}

function observeAgain(context: RunContext, act: Act, times: Times): Promise<Observation | undefined> {
  const look = (leftBehind: AbortSignal) => withinTime(context, times.observeMs, act.before ?? act.observe, leftBehind);
  return unlessEnded(context, look).catch(() => undefined);
}

async function judgeAgain(context: RunContext, step: string, act: Act, times: Times): Promise<Judged | undefined> {
  const before = await observeAgain(context, act, times);
  const verdicts = before?.is === "not-done" ? await stillAllowed(context, step, act, before) : undefined;
  return before && verdicts && { before, verdicts };
}

interface Sent extends Performed {
  readonly attempt: number;
  /** Whether this attempt recorded the act's mark; false if the mark was recorded before. */
  readonly fresh: boolean;
}

async function send(context: RunContext, step: string, act: Act, times: Times, { before, verdicts }: Judged): Promise<Sent> {
  const { journal, runtime } = context;
  const { machine, leaves, verb } = act;
  const fresh = leaves !== undefined && !openObligations(journal.entries).some((open) => open.kind === leaves.kind);
  if (leaves) await journal.append({ is: "obliged", obligation: leaves });
  context.control.boundary();
  context.show({ status: "running", reason: `${verb} on ${machine}`, step, nextWake: runtime.clock.now() + times.settleMs });
  const attempt = outcomesOf(journal.entries, step).length + 1;
  const waits = { settleMs: times.settleMs, ...(switchesPower(verb) && { inFlightMs: times.inFlightMs }) };
  const intent = { is: "intent", step, attempt, machine, verb, ...waits, before: before.seen, verdicts } as const;
  const performed = await perform(context, act, { intent, observed: before, limits: times });
  return { ...performed, attempt, fresh };
}

/** Records the outcome: immediately if nothing was sent, otherwise when it can be observed. */
async function conclude(context: RunContext, step: string, act: Act, times: Times, sent: Sent): Promise<void> {
  const { attempt, effect, fresh, refused, retryAfterMs, seen, since, unsent } = sent;
  const { leaves } = act;
  if (effect === "unknown") {
    await outcome(context, { step, attempt }, await settle(context, act, times, since ?? context.runtime.clock.mono(), sent));
    if (leaves && (await act.leftNothing?.(seen))) await context.journal.append({ is: "cleared", kind: leaves.kind });
    return;
  }
  const refusedMs = uncountedMs(context, step);
  const wasRejected = since !== undefined && unsent === undefined && retryAfterMs === undefined;
  const keepsTrying = mayStall(context, act) && !refused && !wasRejected && unsent !== "held";
  const isStalled = keepsTrying && refusedMs >= times.settleMs;
  // In other runs, temporary refusals count as one attempt when they have lasted for the settle time.
  const isTemporary = keepsTrying || (retryAfterMs !== undefined && refusedMs < times.settleMs);
  const counts = unsent === undefined && !isTemporary;
  // Without an intent, an act that is held back or stalled needs no outcome. Its wait is recorded instead.
  if (since !== undefined || (unsent !== "held" && !isStalled)) await outcome(context, { step, attempt }, { is: "not-done", seen }, counts);
  // Nothing reached the device, so this attempt left no mark there.
  if (leaves && fresh) await context.journal.append({ is: "cleared", kind: leaves.kind });
  if (refused && !isTemporary) throw refused;
  if (counts && retryAfterMs === undefined) return;
  if (isStalled) await stall(context, step, seen);
  const longestMs = isStalled && since !== undefined ? longestStalledPauseMs : longestPauseMs;
  const backoffMs = Math.min(Math.max(retryAfterMs ?? 0, isTemporary ? refusedMs / 5 : 0), longestMs);
  const pauseMs = unsent === "held" ? 1000 : Math.max(againMs, Math.ceil(backoffMs));
  context.show({ status: "waiting", reason: `${act.verb}: ${seen}`, step, nextWake: context.runtime.clock.now() + pauseMs });
  await context.control.wait(pauseMs);
}
