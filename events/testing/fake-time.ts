import { setImmediate } from "node:timers";
import type { Clock } from "../util/clock.ts";

/**
 * Time that jumps: when nothing but timers is left to wait for, it moves to the next timer. All code that runs on it must work in
 * microtasks (as the memory store and the fakes do), or time runs ahead of that code.
 */
export interface FakeTime {
  /** Creates a clock on this time. Each clock has its own wall clock, and can be stopped or killed alone. */
  clock(options?: { wallOffsetMs?: number }): FakeClock;
  /** Milliseconds passed. */
  passed(): number;
}

/**
 * The clock of one worker or world in fake time.
 * @example
 * const rack = (clock: FakeClock) => createFakeWorld(clock, { machines: ["worker-01"] });
 */
export interface FakeClock extends Clock {
  /** Sets how far this wall clock is ahead of the fake time. */
  set(wallOffsetMs: number): void;
  /**
   * Stops the process: its timers wait, but its clocks go on. With `guest`, both clocks stand still too, as those of a virtual machine that
   * is paused.
   */
  stop(options?: { guest?: boolean }): void;
  /** Resumes the process: overdue timers fire. */
  resume(): void;
  /** Kills the process: none of its timers ever fires again. */
  kill(): void;
}

interface Owner {
  state: "live" | "stopped" | "dead";
  /** Since when the clocks stand still. */
  pausedAt?: number | undefined;
  /** For how long they have stood still before. */
  missed: number;
  /** Timers that came due while the process was stopped. */
  overdue: Timer[];
}

interface Timer {
  at: number;
  /** How long the timer's clock had been paused in total when `at` was set. */
  missed: number;
  readonly order: number;
  readonly owner: Owner;
  /** `undefined` once the timer is cancelled. Removing the timer from the queue would cost more than leaving it there. */
  fire: (() => void) | undefined;
}

const epoch = Date.parse("2026-01-01T00:00:00Z");

/** With `turns: 0`, the event loop still gets one turn after this many timers, so that this process stays responsive. */
const maxWithoutTurn = 2000;

const resolved = Promise.resolve();

function afterTurns(turns: number, callback: () => void): void {
  setImmediate(turns > 1 ? () => afterTurns(turns - 1, callback) : callback);
}

/**
 * Creates fake time that jumps to the next timer, so tests never wait. `clock()` returns a clock on that time.
 * @param options.turns how many turns of the event loop to wait before time jumps. Default 2; a store that answers in a later turn needs
 * more. With 0, time waits only for microtasks, which makes days pass ten times as fast
 * @example
 * const time = createFakeTime();
 * await time.clock().sleep(3_600_000);
 */
export function createFakeTime({ turns = 2 }: { turns?: number } = {}): FakeTime {
  let now = 0;
  let order = 0;
  let pumping = false;
  let fired = 0;
  const queue = createQueue();

  const due = (): Timer | undefined => {
    for (let next = queue.take(); next; next = queue.take()) {
      if (next.fire === undefined || next.owner.state === "dead") continue;
      const missed = next.owner.missed - next.missed;
      if (missed > 0) {
        next.at += missed;
        next.missed += missed;
        queue.put(next);
      } else if (next.owner.state === "live") return next;
      else next.owner.overdue.push(next);
    }
    return undefined;
  };

  const pump = () => {
    pumping = true;
    void resolved.then(settle);
  };
  const settle = () => {
    fired += 1;
    // Called from a microtask, `nextTick` calls back when no microtask is left.
    if (turns === 0 && fired % maxWithoutTurn !== 0) process.nextTick(fireNext);
    else afterTurns(turns, fireNext);
  };
  const fireNext = () => {
    const next = due();
    pumping = false;
    if (!next) return;
    now = Math.max(now, next.at);
    next.fire?.();
    pump();
  };

  return {
    passed: () => now,
    clock({ wallOffsetMs = 0 } = {}) {
      const owner: Owner = { state: "live", missed: 0, overdue: [] };
      const mono = () => (owner.pausedAt ?? now) - owner.missed;
      let offsetMs = wallOffsetMs;
      return {
        now: () => epoch + offsetMs + mono(),
        mono,
        isFake: true,
        sleep: (ms, signal) =>
          new Promise<void>((resolve, reject) => {
            if (signal?.aborted) return reject(signal.reason);
            const sleepers = signal && sleepersOf(signal);
            const cancel = () => {
              timer.fire = undefined;
              if (owner.state === "live") reject(signal?.reason);
            };
            const fire = () => {
              sleepers?.splice(sleepers.indexOf(cancel), 1);
              resolve();
            };
            const timer: Timer = { at: now + Math.max(0, ms), missed: owner.missed, order: order++, owner, fire };
            queue.put(timer);
            sleepers?.push(cancel);
            if (!pumping) pump();
          }),
        set(anotherOffsetMs) {
          offsetMs = anotherOffsetMs + owner.missed;
        },
        stop({ guest = false } = {}) {
          owner.state = "stopped";
          if (guest) owner.pausedAt ??= now;
        },
        resume() {
          owner.state = "live";
          if (owner.pausedAt !== undefined) owner.missed += now - owner.pausedAt;
          owner.pausedAt = undefined;
          for (const timer of owner.overdue.splice(0)) queue.put(timer);
          if (!pumping) pump();
        },
        kill() {
          owner.state = "dead";
          owner.overdue = [];
        },
      };
    },
  };
}

/** The property of a signal that holds the cancel functions of its sleeps. Not a WeakMap, because that slows down the garbage collector. */
const sleeping = Symbol("sleeping");

/** One listener serves all sleeps under a signal: most signals see thousands of sleeps, and a listener costs more than a sleep. */
function sleepersOf(signal: AbortSignal & { [sleeping]?: (() => void)[] }): (() => void)[] {
  const before = signal[sleeping];
  if (before) return before;
  const sleepers: (() => void)[] = [];
  signal[sleeping] = sleepers;
  const cancelAll = () => {
    for (const cancel of sleepers) cancel();
  };
  signal.addEventListener("abort", cancelAll, { once: true });
  return sleepers;
}

/** A binary heap of timers. The next one to fire comes first; timers for the same moment keep the order in which they were set. */
function createQueue(): { put(timer: Timer): void; take(): Timer | undefined } {
  const heap: Timer[] = [];
  const before = (one: Timer, other: Timer) => one.at < other.at || (one.at === other.at && one.order < other.order);
  return {
    put(timer) {
      let at = heap.length;
      for (let up = (at - 1) >> 1; at > 0; up = (at - 1) >> 1) {
        const above = heap[up];
        if (!above || !before(timer, above)) break;
        heap[at] = above;
        at = up;
      }
      heap[at] = timer;
    },
    take() {
      const first = heap[0];
      const last = heap.pop();
      if (!last || heap.length === 0) return first;
      let at = 0;
      for (;;) {
        const left = heap[2 * at + 1];
        const right = heap[2 * at + 2];
        const below = right && left && before(right, left) ? 2 * at + 2 : 2 * at + 1;
        const next = heap[below];
        if (!next || !before(next, last)) break;
        heap[at] = next;
        at = below;
      }
      heap[at] = last;
      return first;
    },
  };
}
