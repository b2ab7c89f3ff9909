import { AsyncLocalStorage } from "node:async_hooks";
import { setImmediate } from "node:timers/promises";
import { type Clock, DeviceError } from "#events";
import type { Password } from "./password.ts";

/**
 * Protects one BMC: one request at a time, a minimum pause between requests, and a growing pause after each rejected
 * login (BMCs lock accounts and block addresses).
 */
export interface Governor {
  /**
   * Queues `work` and runs it in order. Work that was queued inside `withLowPriority` runs after all other work. Rejects with `LO_BMC_LOCKED`
   * (effect none) after `rejected`, until the password allows another login.
   *
   * @param signal if it aborts before `work` starts, the work leaves the queue, and the call rejects with `LO_BMC_TIMEOUT` (effect none)
   */
  turn<T>(operation: string, work: () => Promise<T>, signal?: AbortSignal): Promise<T>;
  /** Call this when the BMC rejects the credentials. Returns true if another password can be tried at once. */
  rejected(): boolean;
}

const lowPriority = new AsyncLocalStorage<true>();

/**
 * Gives every BMC request in `work` low priority: all other requests go first, even those that are queued later. Use this for reads only,
 * because an act that `work` starts would get low priority too.
 */
export const withLowPriority = <T>(work: () => Promise<T>): Promise<T> => lowPriority.run(true, work);

/**
 * @param spacingMs minimum time between the end of one request and the start of the next; default 0
 * @param nextTurn waits for the next turn of the event loop. Fake time needs its own, because it would run ahead meanwhile
 */
export function createGovernor(
  options: { machine: string; clock: Clock; spacingMs?: number; nextTurn?: () => Promise<void> },
  password?: Password,
): Governor {
  const { machine, clock, spacingMs = 0, nextTurn = setImmediate } = options;
  const waiting = new Set<() => Promise<void>>();
  const waitingLast = new Set<() => Promise<void>>();
  let serving = false;
  let freeAt = Number.NEGATIVE_INFINITY;
  let locked = false;

  const run = async <T>(operation: string, work: () => Promise<T>): Promise<T> => {
    locked &&= !password?.mayRetry();
    if (locked) {
      throw new DeviceError(
        "LO_BMC_LOCKED",
        { target: machine, operation, effect: "none" },
        "the BMC previously rejected these credentials",
        {
          hint:
            password?.hint() ??
            "Correct the user or password in lightsout.yaml and reload. The login is retried after 1, 5 and 15 minutes, then hourly",
        },
      );
    }
    try {
      return await work();
    } finally {
      freeAt = clock.mono() + spacingMs;
    }
  };

  const serve = async () => {
    if (serving) return;
    serving = true;
    while (waiting.size + waitingLast.size > 0) {
      const wait = locked ? 0 : freeAt - clock.mono();
      if (wait > 0) await clock.sleep(wait);
      // An act sends several requests. Let the act that just got its response queue the next one before a low-priority request runs.
      if (waiting.size === 0) await nextTurn();
      const [next] = waiting.size > 0 ? waiting : waitingLast;
      await next?.();
    }
    serving = false;
  };

  return {
    turn: (operation, work, signal) =>
      new Promise((resolve, reject) => {
        const queue = lowPriority.getStore() ? waitingLast : waiting;
        const start = (): Promise<void> => {
          queue.delete(start);
          signal?.removeEventListener("abort", leave);
          return run(operation, work).then(resolve, reject);
        };
        const leave = (): void => {
          queue.delete(start);
          const about = { target: machine, operation, effect: "none" } as const;
          reject(new DeviceError("LO_BMC_TIMEOUT", about, "timed out before the request was sent", { cause: signal?.reason }));
        };
        if (signal?.aborted) return leave();
        signal?.addEventListener("abort", leave, { once: true });
        queue.add(start);
        void serve();
      }),
    rejected() {
      if (!locked) password?.rejected();
      locked = !password?.renew();
      return !locked;
    },
  };
}

/** The longest delay that is made up for, so that a process does not ask all BMCs at once after a pause. */
const catchUpMs = 1000;
/** Node reads 32 datagrams from a socket in one turn of its event loop, and a batch of BMCs sends about a hundred. */
const turnsWhenLate = 4;

/**
 * Returns a function that waits until the next batch of BMCs may be asked: one batch in `everyMs` on average, also if timers fire late. A
 * process that is behind first lets its event loop turn a few times. Otherwise it would ask faster than it reads the answers, and acts and
 * lists would wait behind them.
 */
export function createPace(clock: Pick<Clock, "mono" | "sleep">, everyMs: number, signal: AbortSignal): () => Promise<void> {
  const sleep = (ms: number) => clock.sleep(ms, signal).catch(() => undefined);
  let due = clock.mono();
  return async () => {
    due = Math.max(due + everyMs, clock.mono() - catchUpMs);
    const left = due - clock.mono();
    if (left > everyMs / 2) return sleep(left);
    for (let turn = 0; turn < turnsWhenLate; turn += 1) await sleep(everyMs / 2 / turnsWhenLate);
  };
}
