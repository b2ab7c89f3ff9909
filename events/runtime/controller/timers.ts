// Timers that outlast a reload. A reload builds a new instance in the same process, so times on the monotonic clock stay valid.
import type { RuntimeContext } from "../context.ts";

/** Each instance has its own fleet picture, which all copies of its runtime share. */
export type TimerOwner = Pick<RuntimeContext, "picture">;

/** Returns an instance's timers of one kind. The caller changes them in place. */
export type Timers<State> = (owner: TimerOwner) => State;

interface Kept {
  readonly own: Map<Timers<unknown>, unknown>;
  /** The previous instance's timers that this one has not used yet. The previous instance may still change them. */
  readonly inherited: Map<Timers<unknown>, unknown>;
}

const byInstance = new WeakMap<TimerOwner["picture"], Kept>();

function keptBy({ picture }: TimerOwner): Kept {
  const kept = byInstance.get(picture) ?? { own: new Map(), inherited: new Map() };
  byInstance.set(picture, kept);
  return kept;
}

/**
 * Defines timers that a reload does not restart. `State` must be plain data. A new instance copies the timers when it first uses them, so
 * a controller that waits for leadership gets the latest values, and a reload that fails changes nothing.
 */
export function defineTimers<State extends object>(create: () => State): Timers<State> {
  const timers: Timers<State> = (owner) => {
    const { inherited, own } = keptBy(owner);
    if (!own.has(timers)) {
      own.set(timers, structuredClone(inherited.get(timers)) ?? create());
      inherited.delete(timers);
    }
    return own.get(timers) as State;
  };
  return timers;
}

/** Lets a new instance continue the timers of the instance that it replaces. Call it before the new instance starts. */
export function handOverTimers(from: TimerOwner, to: TimerOwner): void {
  const { inherited, own } = keptBy(from);
  byInstance.set(to.picture, { own: new Map(), inherited: new Map([...inherited, ...own]) });
}
