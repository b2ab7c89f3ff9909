import type { Clock } from "#events";

/** Calls `run` after `ms` milliseconds. The returned function cancels the call. */
export type After = (ms: number, run: () => void) => () => void;

interface Timer {
  readonly at: number;
  readonly run: () => void;
}

/** Creates timers that are mostly cancelled early, such as response timeouts. All of them share one sleep of the clock. */
export function createDeadlines(clock: Clock): After {
  /** The open timers by their duration. Those of one duration are in the order in which they are due. */
  const open = new Map<number, Set<Timer>>();
  let armed: { readonly at: number; readonly stop: AbortController } | undefined;

  const arm = (at: number) => {
    armed?.stop.abort("rearmed");
    const mine = { at, stop: new AbortController() };
    armed = mine;
    clock.sleep(at - clock.mono(), mine.stop.signal).then(
      () => armed === mine && fire(),
      () => undefined,
    );
  };
  const remove = (ms: number, timer: Timer): void => {
    const queue = open.get(ms);
    if (queue?.delete(timer) && queue.size === 0) open.delete(ms);
  };
  const fire = () => {
    armed = undefined;
    const now = clock.mono();
    for (const [ms, queue] of [...open]) {
      for (const timer of queue) {
        if (timer.at > now) break;
        remove(ms, timer);
        timer.run();
      }
    }
    let first = Number.POSITIVE_INFINITY;
    for (const [timer] of open.values()) first = Math.min(first, timer?.at ?? first);
    if (open.size > 0) arm(first);
  };

  return (ms, run) => {
    const timer = { at: clock.mono() + ms, run };
    open.set(ms, (open.get(ms) ?? new Set<Timer>()).add(timer));
    if (!armed || timer.at < armed.at) arm(timer.at);
    return () => {
      remove(ms, timer);
      if (open.size > 0) return;
      armed?.stop.abort("nothing is waited for");
      armed = undefined;
    };
  };
}
