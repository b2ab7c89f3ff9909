// Runs the work of a step within its time limit, and abandons the work when the run must end.
import { humanDuration } from "../../util/duration.ts";
import { LightsoutError } from "../../util/errors.ts";
import { type StepSignal, sleepOnClock } from "../../util/time-limits.ts";
import type { RunContext } from "../context.ts";
import { RunEnd } from "../control.ts";
import { type ActLimits, warnAtBackstop } from "./limits.ts";
import { whileSlow, withSlot } from "./slots.ts";

/** How long work may continue after its run was asked to finish. This is enough for a write that is in flight. */
const lastMomentMs = 2000;

/**
 * Waits for work that changes no machine. If the run is asked to finish, the work gets `lastMomentMs` more. Then its signal aborts and the
 * run ends, even if the work ignores the signal. So no drain, read or guard can keep a machine from a request with higher priority.
 *
 * @param isProbe the work is repeated anyway, so a worker that stops does not wait long for it either
 */
export async function unlessEnded<Result>(
  context: RunContext,
  work: (leftBehind: AbortSignal) => Promise<Result>,
  isProbe = false,
): Promise<Result> {
  const { control, runtime } = context;
  const leftBehind = new AbortController();
  const { promise: ending, reject } = Promise.withResolvers<never>();
  let timer: AbortController | undefined;
  const leave = () => {
    const end = new RunEnd(control.ended ?? { kind: "stopped" });
    // Reject before aborting, so that work that swallows the abort cannot return a made-up result.
    reject(end);
    leftBehind.abort(end);
  };
  const stopListening = control.onFinish(() => {
    timer = new AbortController();
    runtime.clock.sleep(lastMomentMs, timer.signal).then(leave, () => undefined);
  });
  const stopChecking = isProbe ? whileSlow(context, () => control.stopping && leave()) : undefined;
  try {
    return await Promise.race([ending, work(leftBehind.signal)]);
  } finally {
    stopListening();
    stopChecking?.();
    timer?.abort("done");
  }
}

export interface SlotUse {
  /** Runs in the slot before the work, and does not count against the time limit. */
  readonly first?: (() => Promise<void>) | undefined;
  /** See `withSlot`. */
  readonly isPartOfWait?: boolean;
  /** See `unlessEnded`. */
  readonly isProbe?: boolean;
}

/** Waits for a slot, then does work that changes no machine. The work is limited to `ms`, and is abandoned as `unlessEnded` describes. */
export function inSlot<Result>(
  context: RunContext,
  ms: number,
  work: (signal: AbortSignal) => Promise<Result> | Result,
  { first, isPartOfWait, isProbe }: SlotUse = {},
): Promise<Result> {
  const queue = (leftBehind: AbortSignal): Promise<Result> => {
    const inTime = async (): Promise<Result> => {
      if (first) await first();
      leftBehind.throwIfAborted();
      return withinTime(context, ms, work, leftBehind);
    };
    return withSlot(context, inTime, isPartOfWait);
  };
  return unlessEnded(context, queue, isProbe);
}

const stepTimeout = (ms: number): LightsoutError => new LightsoutError("LO_STEP_TIMEOUT", `no result in ${humanDuration(ms)}`);

/**
 * Runs `work` with a signal that aborts after `ms`, when `leftBehind` aborts, or when this worker must stop executing the run. Rejects
 * after `ms` even if `work` ignores the signal.
 */
export async function withinTime<Result>(
  context: RunContext,
  ms: number,
  work: (signal: AbortSignal) => Promise<Result> | Result,
  leftBehind?: AbortSignal,
): Promise<Result> {
  const over = new AbortController();
  const { signal: letGo } = context.control;
  const stop = () => over.abort(letGo.reason);
  if (letGo.aborted) stop();
  const timer = new AbortController();
  const signal: StepSignal = over.signal;
  signal[sleepOnClock] = (ms) => context.runtime.clock.sleep(ms, timer.signal);
  const working = work(signal);
  // A synchronous result needs no timeout.
  if (typeof (working as Partial<PromiseLike<unknown>> | undefined)?.then !== "function") return working;
  letGo.addEventListener("abort", stop);
  const { promise: givenUp, reject } = Promise.withResolvers<never>();
  const giveUp = (error: unknown) => {
    over.abort(error);
    reject(error);
  };
  leftBehind?.addEventListener("abort", () => giveUp(leftBehind.reason));
  context.runtime.clock.sleep(ms, timer.signal).then(
    () => {
      warnAtBackstop(context, ms);
      giveUp(stepTimeout(ms));
    },
    () => undefined,
  );
  try {
    return await Promise.race([working, givenUp]);
  } finally {
    timer.abort("done");
    letGo.removeEventListener("abort", stop);
  }
}

/**
 * Like `withinTime`, for the `perform` of an act, which calls `atGate` when it reaches its gate. Until then nothing was sent, so slow
 * preparation is abandoned if the run must end.
 */
export async function withinActLimits<Result>(
  context: RunContext,
  { prepareMs, timeoutMs }: ActLimits,
  work: (signal: AbortSignal, atGate: () => void) => Promise<Result>,
): Promise<Result> {
  if (prepareMs === undefined) return withinTime(context, timeoutMs, (signal) => work(signal, () => undefined));
  const { control, runtime } = context;
  const { clock } = runtime;
  const late = new AbortController();
  const done = new AbortController();
  const began = clock.mono();
  const endPreparation = whileSlow(context, () => {
    const usedMs = clock.mono() - began;
    if (control.ended || usedMs >= prepareMs) late.abort(stepTimeout(usedMs));
  });
  const atGate = (): void => {
    endPreparation();
    clock.sleep(timeoutMs, done.signal).then(
      () => late.abort(stepTimeout(timeoutMs)),
      () => undefined,
    );
  };
  try {
    return await withinTime(context, prepareMs + timeoutMs, (signal) => work(signal, atGate), late.signal);
  } finally {
    endPreparation();
    done.abort("done");
  }
}
