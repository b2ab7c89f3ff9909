import { isMissedReading } from "../../observed/power-failure.ts";
import type { Act, Observation } from "../../runs/function.ts";
import { type Fact, RunLostError } from "../../runs/journal.ts";
import { isAdmitted, mintPermit, type Permit, switchesOn } from "../../runs/permit.ts";
import { humanDuration } from "../../util/duration.ts";
import {
  BusyError,
  type Effect,
  effectOf,
  explain,
  GateClosedError,
  GateMissedError,
  LightsoutError,
  pauseAfterRefusal,
  RefusedError,
} from "../../util/errors.ts";
import type { RunContext } from "../context.ts";
import { leavesGateUnawaited } from "../unawaited-gate.ts";
import { intentOf } from "./ask-guards.ts";
import { requestedEnd } from "./endings.ts";
import { withinActLimits, withinTime } from "./limited-work.ts";
import type { ActLimits } from "./limits.ts";
import { mayStall } from "./stall.ts";

/** The result of performing an act. */
export interface Performed {
  readonly effect: Effect;
  readonly seen: string;
  /** The device has responded, so the request is no longer in flight. */
  readonly isAnswered?: true;
  readonly refused?: RefusedError;
  /**
   * Set if nothing was sent for a reason outside the machine: the gate objected to the action (`held`), or the gate deadline passed or the
   * API was busy (`late`).
   */
  readonly unsent?: "held" | "late";
  /** Set if the device has refused temporarily: the shortest pause before the next request. */
  readonly retryAfterMs?: number | undefined;
  /** The monotonic time just before the intent was written; `undefined` if no intent was written. */
  readonly since: number | undefined;
}

/** Performs an act once. The effect is `none` only if it is certain that nothing reached the device. */
export async function perform(
  context: RunContext,
  act: Act,
  about: { readonly intent: Extract<Fact, { is: "intent" }>; readonly observed: Observation; readonly limits: ActLimits },
): Promise<Performed> {
  const { spec, name } = context;
  const { intent, limits, observed } = about;
  const gate = createGate(context, intent, observed, laterDeadlineMs(act, limits));
  const isEarly = spec.apiVersion ? spec.apiVersion === 1 : spec.gatesEarly === true || leavesGateUnawaited(String(act.perform));
  const prepareMs = isEarly ? undefined : limits.prepareMs;
  let permit: Permit | undefined;
  let answered: Promise<void> | undefined;
  let answer: Omit<Performed, "since"> | undefined;
  try {
    const seen = await withinActLimits(context, { ...limits, prepareMs }, async (signal, atGate) => {
      const { machine, verb } = act;
      if (isEarly) await gate.passEarly();
      permit = mintPermit({
        ...{ run: name.run, step: `${spec.id}/${verb}`, attempt: intent.attempt, machine, verb, signal },
        showProgress(reason) {
          if (answer || signal.aborted) return;
          context.show({ status: "running", reason, step: intent.step, nextWake: context.runtime.clock.now() + intent.settleMs });
        },
        gate() {
          if (isEarly) gate.requireInTime();
          atGate();
          const passing = gate.pass();
          answered = passing.catch(() => undefined);
          return passing;
        },
      });
      // An action may leave its gate unawaited in code that `leavesGateUnawaited` did not see. Its request has been sent by now, so wait
      // until the intent is written.
      const response = await Promise.resolve(act.perform(permit)).catch(async (error: unknown) => {
        if (permit && !isAdmitted(permit)) await answered;
        throw error;
      });
      await answered;
      return response;
    });
    answer = { effect: "unknown", seen, isAnswered: true };
  } catch (error) {
    // An act with time to prepare sends nothing before its gate, even if it has not reached its port yet.
    const awaitsGate = (permit !== undefined && isAdmitted(permit)) || (prepareMs !== undefined && isOverrun(error));
    const awaitsBmc = switchesOn(act.verb) || act.verb === "taint-out-of-service" || mayStall(context, act);
    if (!(error instanceof RunLostError)) answer = failed(error, gate, { awaitsBmc, awaitsGate });
  }
  await gate.shut();
  if (!answer) throw new RunLostError(name.run);
  if (answer.effect === "unknown" && gate.since === undefined && !(permit && isAdmitted(permit))) throw ungated(intent);
  return { ...answer, since: gate.since };
}

/** Whether one of our own time limits has expired. */
const isOverrun = (error: unknown): boolean =>
  error instanceof LightsoutError ? error.code === "LO_STEP_TIMEOUT" : error instanceof Error && error.name === "TimeoutError";

function failed(
  error: unknown,
  gate: Gate,
  { awaitsBmc, awaitsGate }: Record<"awaitsBmc" | "awaitsGate", boolean>,
): Omit<Performed, "since"> {
  const seen = explain(error);
  if (error instanceof BusyError || error instanceof GateMissedError) return { effect: "none", seen, unsent: "late" };
  // An action that did not await the gate has sent its request, whatever the gate decided afterwards.
  const isUnstopped = gate.unawaited && !(error instanceof GateClosedError);
  if (gate.passed || isUnstopped || !(gate.asked || awaitsGate)) return { effect: effectOf(error), seen, ...refusal(error, awaitsBmc) };
  // The gate allowed no request, so nothing was sent, whatever else went wrong.
  if (gate.closed) return { effect: "none", seen, unsent: gate.closed };
  if (isOverrun(error)) {
    return { effect: "none", seen: `not sent: the device was not ready in time (${seen})`, unsent: "late" };
  }
  return { effect: "none", seen, ...refusal(error, awaitsBmc) };
}

/** The act was performed without an intent, so it would be repeated after a crash. The run fails to show the function's author the bug. */
const ungated = ({ machine, step, verb }: Extract<Fact, { is: "intent" }>): LightsoutError =>
  new LightsoutError("LO_ACT_UNGATED", `step "${step}": ${verb} on ${machine} was performed without its permit`, {
    hint: "Check the machine. In your function, pass the permit to a port, or await permit.gate() immediately before the request",
  });

/**
 * Whether the request could not reach the BMC. A power-on is then retried, because many devices drop their link for a moment after a
 * power-off. So are an act that may stall, and the taint, whose last reading of Off was merely missed.
 * Other actions have a fallback for an unreachable device, and should use it soon.
 */
const isOutOfReach = (error: unknown): boolean => isMissedReading(error) && error.effect === "none";

const refusal = (error: unknown, awaitsBmc: boolean): Pick<Performed, "refused" | "retryAfterMs"> => ({
  ...(error instanceof RefusedError && { refused: error }),
  retryAfterMs: awaitsBmc && isOutOfReach(error) ? 0 : pauseAfterRefusal(error),
});

/** How long after the start of its intent a request may still be sent, on both the monotonic clock and the wall clock. */
export const gateDeadlineMs = 5000;
/** When a request is sent, the freeze, holds, desired power and ownership must have been read at most this long ago. */
export const gateFreshMs = 1000;

/**
 * Replaces `gateDeadlineMs` for an act's further requests. A boot override may need several writes, and a cordon is written again after a conflict.
 * Both are harmless if repeated, so on a slow device they may use the act's whole timeout, which `settle` covers.
 */
const laterDeadlineMs = ({ verb }: Act, { prepareMs, timeoutMs }: ActLimits): number =>
  prepareMs !== undefined && (verb === "boot-once" || verb === "cordon") ? Math.max(timeoutMs, gateDeadlineMs) : gateDeadlineMs;

/** A point in time on the monotonic clock and on the wall clock. */
interface Moment {
  readonly mono: number;
  readonly wall: number;
}

/** The gate of one act. */
export interface Gate {
  /**
   * Allows one request. Checks the store for objections to the act, writes the intent on the first call, and checks the clocks last. Throws
   * `GateClosedError` if nothing may be sent.
   */
  pass(): Promise<void>;
  /** For an act that does not wait for `pass`: does its checks and writes the intent before the act begins. */
  passEarly(): Promise<void>;
  /** After `passEarly`: throws `GateClosedError` at once if it is too late to send. */
  requireInTime(): void;
  /** Allows no more requests, and waits until a started write of the intent has ended. Throws if the run belongs to another worker. */
  shut(): Promise<void>;
  readonly asked: boolean;
  /** Whether the gate has allowed a request. */
  readonly passed: boolean;
  /** Whether `requireInTime` has let the action continue, so that a request may have been sent although `pass` has not allowed it. */
  readonly unawaited: boolean;
  /** Why the gate allowed no request: there is an objection to the act (`held`), or it was too late (`late`). */
  readonly closed: "held" | "late" | undefined;
  /** The monotonic time just before the intent was written; `undefined` if there is no intent. */
  readonly since: number | undefined;
}

function createGate(context: RunContext, intent: Extract<Fact, { is: "intent" }>, observed: Observation, laterMs: number): Gate {
  const { control, journal, runtime } = context;
  const { clock } = runtime;
  const { machine, step, verb } = intent;
  let since: Moment | undefined;
  let writing: Promise<{ readonly clean: boolean }> | undefined;
  let asked = false;
  let passed = false;
  let unawaited = false;
  let lost = false;
  let over = false;
  let closed: Gate["closed"];

  const close = (because: "held" | "late", why: string): GateClosedError => {
    closed = because;
    return new GateClosedError(machine, verb, `not sent: ${why}`);
  };
  const moment = (): Moment => ({ mono: clock.mono(), wall: clock.now() });
  const age = (from: Moment): number => Math.max(clock.mono() - from.mono, clock.now() - from.wall);
  const deadlineMs = (): number => (passed ? laterMs : gateDeadlineMs);
  const tooLate = (from: Moment): string | undefined => {
    if (over) return "the action has already ended";
    if (control.signal.aborted) return "this instance no longer owns the run";
    if (age(from) > deadlineMs()) return `${humanDuration(age(from))} have passed since the action was recorded`;
    return clock.now() - from.wall < -1000 ? "the system clock was set back after the action was recorded" : undefined;
  };

  /** Returns the reason for an objection to the act, if the store has one now. */
  const objection = async (): Promise<string | undefined> => {
    const about = intentOf(context, step, { machine, verb }, observed);
    const [end, ours, ...verdicts] = await Promise.all([
      requestedEnd(context),
      writing === undefined || journal.stillOurs(),
      ...runtime.guards.map(async (guard) => guard.atGate?.(about)),
    ]);
    lost ||= !ours;
    if (end) control.end(end);
    return end ? "the run was stopped" : verdicts.find((verdict) => verdict && verdict.says !== "allow")?.reason;
  };

  const pass = async (): Promise<void> => {
    asked = true;
    since ??= moment();
    for (;;) {
      const reading = moment();
      const why = await withinTime(context, Math.max(0, deadlineMs() - age(since)), objection).catch((error: unknown) => {
        throw close(
          "late",
          tooLate(since ?? reading) ?? `could not check in the event store whether the action is still allowed: ${explain(error)}`,
        );
      });
      if (lost) throw new RunLostError(context.name.run);
      if (why !== undefined) throw close("held", why);
      if (!writing) {
        const late = tooLate(since);
        if (late !== undefined) throw close("late", late);
        writing = journal.append(intent);
        if (!(await writing).clean) throw close("late", tooLate(since) ?? "the event store took too long to record the action");
        // Check the store again. If Lightsout runs in a virtual machine that was paused meanwhile, its clocks stood still too, and another
        // worker may have finished the run. Only the store can tell.
        continue;
      }
      const late = tooLate(since);
      if (late !== undefined) throw close("late", late);
      if (age(reading) > gateFreshMs) continue;
      closed = undefined;
      passed = true;
      return;
    }
  };

  return {
    pass,
    async passEarly() {
      await pass();
      asked = false;
      passed = false;
    },
    requireInTime() {
      asked = true;
      const late = since && tooLate(since);
      if (late !== undefined) throw close("late", late);
      unawaited = true;
    },
    async shut() {
      over = true;
      await writing;
      if (lost) throw new RunLostError(context.name.run);
    },
    get asked() {
      return asked;
    },
    get passed() {
      return passed;
    },
    get unawaited() {
      return unawaited;
    },
    get closed() {
      return closed;
    },
    get since() {
      return writing && since?.mono;
    },
  };
}
