import { backoffMs, type Clock, explain, type Stop, startPolling } from "#events";
import type { Inbox } from "./port.ts";
import { chatError, unreachable } from "./request.ts";

/** One attempt to listen to a service. */
export interface Connection {
  /** Aborts when the connection is closed. */
  readonly signal: AbortSignal;
  /** Says that listening works. */
  ready(): void;
  /** Closes the connection unless this is called again within `ms`. */
  expectWithin(ms: number): void;
  /** Replies to a person, even after this connection has ended. A reply that fails is dropped: a stranger could cause that. */
  answer(work: (signal: AbortSignal) => Promise<unknown>): Promise<void>;
}

const connectMs = 60_000;
/** After a connection that has lasted this long, failures are counted from the start. */
const stableMs = 100_000;
// Discord revokes the token of a bot that logs in 1,000 times in a day.
const longestPauseMs = 120_000;

/**
 * Connects again and again, with growing pauses, until it is stopped. Connections break now and then, so only the second failure in a row
 * is reported.
 *
 * @param connect resolves if the service has asked for a new connection
 */
export function keepListening(
  { clock, name, trouble }: { readonly name: string; readonly clock: Clock; readonly trouble: Inbox["trouble"] },
  connect: (connection: Connection) => Promise<void>,
): Stop {
  const answering = new Set<Promise<void>>();
  let tries = 0;
  let failures = 0;
  const ready = () => trouble(undefined);
  const listen = async (stopped: AbortSignal) => {
    const over = new AbortController();
    const signal = AbortSignal.any([stopped, over.signal]);
    const silence = createDeadline(clock, () => over.abort(chatError(`${name} stopped responding`, "Check this host's network")));
    const answer: Connection["answer"] = (work) => {
      const forget = () => void answering.delete(done);
      const done: Promise<void> = work(stopped).then(forget, forget);
      answering.add(done);
      return done;
    };
    const started = clock.mono();
    silence.set(connectMs);
    try {
      await connect({ signal, ready, answer, expectWithin: silence.set });
      failures = 0;
    } catch (error) {
      failures = clock.mono() - started > stableMs ? 1 : failures + 1;
      if (!stopped.aborted && failures > 1) trouble(explain(unreachable(name, over.signal.reason ?? error)));
    } finally {
      silence.clear();
      over.abort();
    }
  };
  const stop = startPolling(clock, listen, (tookMs) => {
    tries = tookMs > stableMs ? 0 : tries + 1;
    return backoffMs(500, tries, longestPauseMs) * (1 + Math.random() / 4);
  });
  return async () => {
    await stop();
    await Promise.all(answering);
  };
}

function createDeadline(clock: Clock, passed: () => void) {
  let timer = new AbortController();
  return {
    clear: () => timer.abort(),
    set(ms: number) {
      timer.abort();
      timer = new AbortController();
      clock.sleep(ms, timer.signal).then(passed, () => undefined);
    },
  };
}

/** Returns a function that tells whether it sees an id for the first time. It remembers the last 10,000. */
export function createIsNew(): (id: string) => boolean {
  const seen = new Set<string>();
  return (id) => {
    if (seen.has(id)) return false;
    seen.add(id);
    if (seen.size > 10_000) for (const oldest of seen.values().take(1)) seen.delete(oldest);
    return true;
  };
}
