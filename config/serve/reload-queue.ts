import type { Reloaded } from "#adapters/operator/port.ts";
import { oneAtATime } from "#events";

/** Reloads that run one after another. */
export interface ReloadQueue {
  /**
   * Returns the result of a reload that begins after this call. Calls that arrive during a reload share the next one.
   *
   * @param why its cause, for the log
   */
  add(why: string): Promise<Reloaded>;
  /** Resolves when the reloads that were added have ended. */
  idle(): Promise<void>;
}

export function createReloadQueue(reload: (why: string) => Promise<Omit<Reloaded, "lastChange">>): ReloadQueue {
  const inTurn = oneAtATime();
  let next: Promise<Reloaded> | undefined;
  let lastChange: Reloaded["lastChange"];
  const run = async (why: string): Promise<Reloaded> => {
    next = undefined;
    const reloaded = await reload(why);
    const { changes } = reloaded;
    // A saved file is usually loaded before its author asks for that.
    if (changes.length === 0) return { ...reloaded, ...(lastChange && { lastChange }) };
    lastChange = { at: new Date().toISOString(), changes };
    return reloaded;
  };
  return {
    add(why) {
      next ??= inTurn(() => run(why));
      return next;
    },
    idle: inTurn.idle,
  };
}
