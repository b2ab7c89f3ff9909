// Time limits. `withDeadline` limits a call, `withTimeout` and `timeoutOn` make a signal for several calls, and `raceAbort` and
// `withinOr` stop waiting for work that cannot be cancelled.
import { type Clock, realTimeout } from "./clock.ts";
import { humanDuration } from "./duration.ts";

const timedOut = (ms: number): DOMException => new DOMException(`no answer in ${humanDuration(ms)}`, "TimeoutError");

export interface DeadlineOptions {
  /** Ends the call early, with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
  /** Creates the error for a call that takes too long. Default: a `TimeoutError`. */
  readonly late?: () => Error;
}

/** Runs `work` with a signal that aborts after `ms`. Rejects at that time even if `work` ignores the signal. */
export async function withDeadline<Result>(
  clock: Pick<Clock, "isFake" | "sleep">,
  ms: number,
  work: (signal: AbortSignal) => Promise<Result>,
  { late = () => timedOut(ms), signal }: DeadlineOptions = {},
): Promise<Result> {
  const deadline = new AbortController();
  const done = new AbortController();
  clock.sleep(ms, done.signal).then(
    () => deadline.abort(late()),
    () => undefined,
  );
  const limited = onClock(clock, signal ? AbortSignal.any([signal, deadline.signal]) : deadline.signal);
  try {
    return await raceAbort(work(limited), limited);
  } finally {
    done.abort("done");
  }
}

/** Stops waiting for `work` when the signal aborts. For work that takes no signal, or that others wait for too. */
export async function raceAbort<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  // Nobody may wait for `work` any more when it fails, and an unhandled rejection would end the process.
  work.catch(() => undefined);
  signal.throwIfAborted();
  let abort: () => void = () => undefined;
  const aborted = new Promise<never>((_, reject) => {
    abort = () => reject(signal.reason);
    signal.addEventListener("abort", abort, { once: true });
  });
  try {
    return await Promise.race([work, aborted]);
  } finally {
    signal.removeEventListener("abort", abort);
  }
}

/** The result of `work`, or `fallback` if it takes longer than `ms`. The work is not cancelled. */
export async function withinOr<Result>(clock: Clock, ms: number, work: Promise<Result>, fallback: Result): Promise<Result> {
  const done = new AbortController();
  try {
    return await Promise.race([work, clock.sleep(ms, done.signal).then(() => fallback)]);
  } finally {
    done.abort("done");
  }
}

interface Timeout {
  readonly parent: AbortSignal | undefined;
  readonly createdAt: number;
  readonly signal: AbortSignal;
}

/** The share of a timeout by which it may come early. */
const tolerance = 0.01;
/** The last timeout of each length. */
const recent = new Map<number, Timeout>();
const maxLengths = 16;

/**
 * A signal that aborts with `parent`, or after `ms` of real time. Requests that start together share one, because a signal and its timer
 * cost more than a request to one machine of a fleet.
 */
function sharedTimeout(parent: AbortSignal | undefined, ms: number): AbortSignal {
  const now = performance.now();
  const last = recent.get(ms);
  if (last && last.parent === parent && now - last.createdAt < ms * tolerance) return last.signal;
  const signal = AbortSignal.any([...(parent ? [parent] : []), realTimeout(ms)]);
  if (recent.size >= maxLengths) recent.clear();
  recent.set(ms, { parent, createdAt: now, signal });
  return signal;
}

const reasons = new Map<number, DOMException>();

/** Most timeouts fire after their work has ended, and a stack trace for each would cost more than that work. */
function sharedReason(ms: number): DOMException {
  const reason = reasons.get(ms) ?? timedOut(ms);
  if (reasons.size >= maxLengths) reasons.clear();
  reasons.set(ms, reason);
  return reason;
}

/** A property and not a WeakMap, because an entry for every step slows down the garbage collector. */
export const sleepOnClock = Symbol("sleepOnClock");
/** A signal that knows its clock. That of a step waits at most until the step's work has ended. */
export type StepSignal = AbortSignal & { [sleepOnClock]?: ((ms: number) => Promise<void>) | undefined };

/** A signal that aborts with either of the two, and has the clock of the first. */
export const eitherSignal = (first: StepSignal, second: AbortSignal): StepSignal =>
  Object.assign(AbortSignal.any([first, second]), { [sleepOnClock]: first[sleepOnClock] });

/** Makes `withTimeout` treat the signal as `timeoutOn` treats the clock. */
export function onClock(clock: Pick<Clock, "isFake" | "sleep">, signal: StepSignal = new AbortController().signal): AbortSignal {
  if (clock.isFake) signal[sleepOnClock] = (ms) => clock.sleep(ms);
  return signal;
}

/** A signal that aborts after `ms`, for a call outside a step. Its timer does not keep the process alive. */
export const timeoutOn = (clock: Clock, ms: number): AbortSignal => (clock.isFake ? withTimeout(onClock(clock), ms) : realTimeout(ms));

/**
 * A signal that aborts with `signal`, or after `ms`: for a part of a step that must not use up the step's time. With the signal of a step
 * or an observation, that time passes on the run's clock.
 */
export function withTimeout(signal: AbortSignal | undefined, ms: number): AbortSignal {
  const sleep = (signal as StepSignal | undefined)?.[sleepOnClock];
  if (!signal || !sleep) return sharedTimeout(signal, ms);
  const late = new AbortController();
  sleep(ms).then(
    () => late.abort(sharedReason(ms)),
    () => undefined,
  );
  return eitherSignal(signal, late.signal);
}
