import type { Clock } from "#events";

/** The most delay that is caught up, so that a process does not ask all BMCs at once after a pause. */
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
