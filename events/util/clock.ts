import { readFileSync } from "node:fs";

/** Time as the runtime sees it. Durations are always measured on `mono`; `now` only dates records. */
export interface Clock {
  /** Wall clock, milliseconds since the epoch. May jump, may differ between workers. */
  now(): number;
  /** Monotonic milliseconds of this process. Never jumps back, and continues while the process is suspended. */
  mono(): number;
  /** The host's current boot, and how long after its start `mono` was 0. Absent if the boot is unknown. */
  readonly boot?: { readonly id: string; readonly offsetMs: number } | undefined;
  /** Resolves after `ms`, or rejects with the signal's reason. */
  sleep(ms: number, signal?: AbortSignal): Promise<void>;
  /** Set if devices answer in this clock's time, as fakes do. On any other clock, also a scaled one, `timeoutOn` waits in real time. */
  readonly isFake?: true;
}

function readBoot(): Clock["boot"] {
  try {
    // The systemd unit hides /proc/sys, and passes the id instead.
    const id = process.env.LIGHTSOUT_BOOT_ID || readFileSync("/proc/sys/kernel/random/boot_id", "utf8");
    return { id: id.slice(0, 8), offsetMs: Number(process.hrtime.bigint()) / 1e6 - performance.now() };
  } catch {
    return undefined;
  }
}

/** The clock of the operating system. */
export const systemClock: Clock = {
  now: () => Date.now(),
  mono: () => performance.now(),
  boot: readBoot(),
  // Does not use node:timers/promises, which creates an error with a stack trace for every aborted wait, and most waits are aborted.
  sleep: (ms, signal) =>
    new Promise((resolve, reject) => {
      if (signal?.aborted) return reject(signal.reason);
      const early = () => {
        clearTimeout(timer);
        reject(signal?.reason);
      };
      const timer = setTimeout(
        () => {
          signal?.removeEventListener("abort", early);
          resolve();
        },
        Math.max(0, ms),
      );
      signal?.addEventListener("abort", early, { once: true });
    }),
};

/** A signal that aborts after `ms` of real time. Use `timeoutOn` or `withTimeout`, which also work in fake time. */
export const realTimeout = (ms: number): AbortSignal => AbortSignal.timeout(ms);

/** A clock that runs `factor` times as fast, for the lab: a 90 s wait takes 90/factor seconds. */
export function scaledClock(factor: number): Clock {
  const wall = Date.now();
  const start = performance.now();
  const mono = () => (performance.now() - start) * factor;
  return { now: () => wall + mono(), mono, sleep: (ms, signal) => systemClock.sleep(ms / factor, signal) };
}

/** One timer that is shared by many listeners. A timer for each of them would cost more than most runs do. */
export interface SharedTimer {
  /** Calls `listener` at every tick until the returned function is called. The first tick comes after at most one interval. */
  join(listener: () => void): () => void;
}

/** Creates a timer that ticks every `everyMs` while it has listeners. */
export function createSharedTimer(clock: Clock, everyMs: number): SharedTimer {
  const listeners = new Set<() => void>();
  let running: AbortController | undefined;

  const run = async (signal: AbortSignal) => {
    while (!signal.aborted) {
      await clock.sleep(everyMs, signal).catch(() => undefined);
      if (!signal.aborted) for (const listener of [...listeners]) listener();
    }
  };
  return {
    join(listener) {
      listeners.add(listener);
      if (!running) {
        running = new AbortController();
        void run(running.signal);
      }
      return () => {
        listeners.delete(listener);
        if (listeners.size > 0) return;
        running?.abort("nobody listens");
        running = undefined;
      };
    },
  };
}

/** Takes the keys that are present now, and says for how many milliseconds each has been present without a break. */
export type Ages<Key> = (keys: Iterable<Key>) => (key: Key) => number;

/** Measures ages on this process's monotonic clock, so it counts only what this process has seen. */
export function createAges<Key>(clock: Clock): Ages<Key> {
  return agesIn<Key>(clock, {});
}

/** When each key appeared, on the monotonic clock. */
export interface AgeTimers<Key = string> {
  since?: ReadonlyMap<Key, number>;
}

/** Like `createAges`, with times that the caller keeps. */
export function agesIn<Key>(clock: Clock, timers: AgeTimers<Key>): Ages<Key> {
  return (keys) => {
    const now = clock.mono();
    const since = new Map(Array.from(keys, (key) => [key, timers.since?.get(key) ?? now]));
    timers.since = since;
    return (key) => now - (since.get(key) ?? now);
  };
}
