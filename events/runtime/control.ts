import type { Nesting, OutcomeCode, RunStatus } from "../runs/journal.ts";
import type { Clock } from "../util/clock.ts";

/** Thrown by steps to end a run before its handler has returned. If the handler catches it, the next step throws it again. */
export class RunEnd extends Error {
  override readonly name = "RunEnd";
  readonly end: End;
  constructor(end: End) {
    super(`run stopped: ${end.kind}`);
    this.end = end;
  }
}

export type End =
  /** The run ends with this status. `urgent` means that the machine is taken over by a request that powers it off in any state. */
  | {
      readonly kind: "finish";
      readonly status: RunStatus;
      readonly code?: OutcomeCode;
      readonly result?: string;
      readonly reason: string;
      readonly urgent?: true;
      readonly nesting?: Nesting;
      /** The function threw an error that only a bug causes, such as a `TypeError`. */
      readonly isBug?: true;
      /** The run's event was skipped, because another run handles the same cause or the cause has gone. */
      readonly isSkipped?: true;
      /** The runtime has found that the run's restart is not needed, so the runtime must remove the run's cordon. */
      readonly isCalledOff?: true;
    }
  /** The run waits for a person's decision. */
  | { readonly kind: "parked" }
  /** This worker stops. The run continues on another worker or later. */
  | { readonly kind: "stopped" }
  /** Run the handler again from the top (tests replay after every step). */
  | { readonly kind: "replay" }
  /** The machine of an interrupted run is in a safe state, and the function restarts from the top. */
  | { readonly kind: "anew" };

/** Requests to a run that is being executed. The run obeys them wherever it waits, but never between an intent and its outcome. */
export interface Control {
  /** Ends the run at its next boundary; the first end wins. */
  end(end: End): void;
  readonly ended: End | undefined;
  /** This worker is stopping. Writes that fail now are left to the next worker. */
  readonly stopping: boolean;
  /** An urgent end was requested, even if another end was requested before it. */
  readonly isUrgent: boolean;
  /** Calls `listener` once the run is asked to finish, as opposed to a stop of its worker. Returns a function that stops listening. */
  onFinish(listener: () => void): () => void;
  /** Throws a `RunEnd` if an end was requested. */
  boundary(): void;
  /** Wakes the run if it waits, so that it checks again. */
  wake(): void;
  /** Resolves after `ms`, or earlier when the run is woken or ended. */
  wait(ms: number): Promise<void>;
  /** Aborts when another worker owns the run, or when this worker stops immediately. */
  readonly signal: AbortSignal;
  readonly abort: AbortController;
}

export function createControl(clock: Clock): Control {
  const abort = new AbortController();
  let ended: End | undefined;
  let stopping = false;
  let isUrgent = false;
  let isFinishing = false;
  const listeners = new Set<() => void>();
  let waiting: AbortController | undefined;
  /** The `AbortController` of the last wait, kept for reuse if it was not aborted. Creating a new one costs more than the wait. */
  let unused: AbortController | undefined;
  let missed = false;
  const wake = () => {
    if (waiting) waiting.abort("woken");
    else missed = true;
  };
  return {
    abort,
    signal: abort.signal,
    get ended() {
      return ended;
    },
    get stopping() {
      return stopping;
    },
    get isUrgent() {
      return isUrgent;
    },
    end(end) {
      ended ??= end;
      stopping ||= end.kind === "stopped";
      wake();
      if (end.kind !== "finish") return;
      isUrgent ||= end.urgent === true;
      isFinishing = true;
      for (const listener of listeners) listener();
      listeners.clear();
    },
    onFinish(listener) {
      if (isFinishing) listener();
      else listeners.add(listener);
      return () => void listeners.delete(listener);
    },
    boundary() {
      if (ended) throw new RunEnd(ended);
    },
    wake,
    async wait(ms) {
      if (missed || ended) {
        missed = false;
        return;
      }
      const mine = unused ?? new AbortController();
      waiting = mine;
      unused = undefined;
      try {
        await clock.sleep(Math.max(0, ms), mine.signal);
        if (!mine.signal.aborted) unused = mine;
      } catch {
        // Woken early.
      } finally {
        waiting = undefined;
      }
    },
  };
}
