import type { Clock } from "../clock.ts";
import type { OutcomeCode, RunStatus } from "../journal.ts";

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
  /** The run ends with this status. */
  | { readonly kind: "finish"; readonly status: RunStatus; readonly code?: OutcomeCode; readonly reason: string }
  /** The run waits for a person's decision. */
  | { readonly kind: "parked" }
  /** This worker stops. The run continues on another worker or later. */
  | { readonly kind: "stopped" }
  /** Run the handler again from the top (tests replay after every step). */
  | { readonly kind: "replay" }
  /** An interrupted run is safe, and its function begins anew. */
  | { readonly kind: "anew" };

/** Requests to a run that is being executed. The run checks them between its steps, never between an intent and its outcome. */
export interface Control {
  /** Ends the run at its next boundary; the first end wins. */
  end(end: End): void;
  readonly ended: End | undefined;
  /** This worker is stopping. What it cannot write now is left to the next worker. */
  readonly stopping: boolean;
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
  let waiting: AbortController | undefined;
  /** The controller of the last wait, if nothing woke it. Creating one costs more than the wait. */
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
    end(end) {
      ended ??= end;
      stopping ||= end.kind === "stopped";
      wake();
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
