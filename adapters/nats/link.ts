import { setImmediate } from "node:timers/promises";
import type { JetStreamClient, JetStreamManager } from "@nats-io/jetstream";
import { JetStreamApiError, jetstream } from "@nats-io/jetstream";
import type { NatsConnection } from "@nats-io/transport-node";
import { NoRespondersError, PermissionViolationError } from "@nats-io/transport-node";
import { type Clock, LightsoutError, messageOf, RefusedError, systemClock } from "#events";
import type { NatsAddress } from "./dial.ts";
import { DEFAULT_TIMEOUT, describeServers, dial } from "./dial.ts";

/** A connection that reconnects by itself. Calls over it end in bounded time. */
export interface Link {
  readonly nc: NatsConnection;
  readonly js: JetStreamClient;
  readonly jsm: JetStreamManager;
  readonly clock: Clock;
  /** The servers without credentials, for error messages. */
  readonly where: string;
  readonly closing: AbortSignal;
  connected(): boolean;
  /** Throws if the connection is down, or if the server has denied a subscription or a message on one of Lightsout's subjects. */
  check(): void;
  /** Waits until the server has processed everything that was sent, and then calls `check`. */
  confirm(): Promise<void>;
  /** Calls `listener` after every reconnection, until the returned function is called. */
  onReconnect(listener: () => void): () => void;
  /**
   * Makes a call, and retries for `timeoutMs` if no server received it. If a server may have received it, it is only retried if it is
   * `repeatable`. Rejects with `LO_STORE_UNREACHABLE` (the result is unknown), `LO_STORE_REFUSED` (the server refused the call, and nothing
   * was written) or `LO_STORE_CLOSED`. A `JetStreamApiError` with a code in `expected` is passed on unchanged.
   */
  request<T>(what: string, call: () => Promise<T>, options?: { repeatable?: boolean; expected?: readonly number[] }): Promise<T>;
  close(): Promise<void>;
}

const REQUEST_TIMEOUT = 4_000;
const PAUSE = 200;
/** A record with the same id is being replicated. Nothing was written, and once it is stored the answer is "duplicate". */
const DUPLICATE_IN_PROCESS = 10158;

/** Connects, or rejects with `LO_STORE_UNREACHABLE` or `LO_STORE_AUTH` within `timeoutMs`. */
export async function openLink(address: NatsAddress, name: string): Promise<Link> {
  const { clock = systemClock, timeoutMs = DEFAULT_TIMEOUT } = address;
  const where = describeServers(address);
  const nc = await dial(address, name, where);
  const js = jetstream(nc, { timeout: REQUEST_TIMEOUT });
  const jsm = await js.jetstreamManager(false);
  const closing = new AbortController();
  const listeners = new Set<() => void>();
  let up = true;
  let denied: Error | undefined;
  const waiting = new Set<(error: Error) => void>();

  void (async () => {
    for await (const status of nc.status()) {
      if (status.type === "error" && isDenial(status.error)) denied ??= status.error;
      if (status.type === "disconnect") {
        up = false;
        // Otherwise the client would wait for the responses of a lost server until they time out.
        for (const reject of waiting) reject(new Error("the connection was lost"));
        waiting.clear();
      }
      if (status.type !== "reconnect") continue;
      up = true;
      for (const listener of listeners) listener();
    }
  })();

  /**
   * Rejects when the connection is lost. Do not use `Promise.race` with one long-lived promise: it would keep every call in memory until
   * the connection is lost.
   */
  const unlessLost = <T>(answer: Promise<T>) =>
    new Promise<T>((resolve, reject) => {
      waiting.add(reject);
      answer.then(
        (value) => {
          waiting.delete(reject);
          resolve(value);
        },
        (error) => {
          waiting.delete(reject);
          reject(error);
        },
      );
    });

  async function request<T>(
    what: string,
    call: () => Promise<T>,
    options: { repeatable?: boolean; expected?: readonly number[] } = {},
  ): Promise<T> {
    const until = clock.mono() + timeoutMs;
    for (;;) {
      closing.signal.throwIfAborted();
      let trouble: unknown;
      // Without a connection, the client would keep the request and send it later, when nobody waits for it any more.
      if (up) {
        try {
          return await unlessLost(call());
        } catch (error) {
          trouble = error;
        }
      } else trouble = new Error("not connected");
      closing.signal.throwIfAborted();
      const answer = trouble instanceof JetStreamApiError ? trouble : undefined;
      if (answer && options.expected?.includes(answer.code)) throw answer;
      if (answer && answer.status !== 503 && answer.code !== DUPLICATE_IN_PROCESS) throw refusal(where, what, answer);
      const again = !up || options.repeatable || answer !== undefined || receivedByNobody(trouble);
      if (!again || clock.mono() >= until) throw answer ? refusal(where, what, answer) : unanswered(where, what, trouble);
      await clock.sleep(PAUSE, closing.signal).catch(() => {});
    }
  }

  function check(): void {
    if (denied) {
      const hint = "Give Lightsout's NATS user the permissions in docs/how-to/events.md#nats";
      throw new LightsoutError("LO_STORE_AUTH", `${where}: ${denied.message}`, { hint });
    }
    if (nc.isClosed()) throw new LightsoutError("LO_STORE_CLOSED", `The connection to ${where} is closed`);
    if (!up) {
      const hint = "Check that nats-server runs. `lightsout doctor` also checks the login and the certificate";
      throw new LightsoutError("LO_STORE_UNREACHABLE", `The connection to ${where} was lost`, { hint });
    }
  }

  return {
    nc,
    js,
    jsm,
    clock,
    where,
    closing: closing.signal,
    connected: () => up,
    check,
    async confirm() {
      check();
      await unlessLost(nc.flush());
      // A denial arrives before the answer to the flush, but its status is delivered later.
      await setImmediate();
      check();
    },
    onReconnect(listener) {
      listeners.add(listener);
      return () => void listeners.delete(listener);
    },
    request,
    async close() {
      if (closing.signal.aborted) return;
      closing.abort(new LightsoutError("LO_STORE_CLOSED", `The connection to ${where} is closed`));
      // Send the last messages before closing, such as those that return records to other workers.
      if (up) await nc.flush().catch(() => {});
      await nc.close();
    },
  };
}

/** Connects, and builds something that owns the connection. Closes it if that fails. */
export async function withLink<T>(address: NatsAddress, name: string, build: (link: Link) => Promise<T>): Promise<T> {
  const link = await openLink(address, name);
  try {
    return await build(link);
  } catch (error) {
    await link.close();
    throw error;
  }
}

/**
 * Whether one of Lightsout's own subjects was denied. Senders choose the subjects of replies, so those do not count. Nor does the bare
 * `lightsout.<site>.in`, which a site need not allow.
 */
const isDenial = (error: Error): boolean =>
  error instanceof PermissionViolationError && /^lightsout\.[^.]+\.(in|out)\./.test(error.subject);

function receivedByNobody(error: unknown): boolean {
  if (error instanceof NoRespondersError) return true;
  return error instanceof Error && (error.name === "JetStreamNotEnabled" || receivedByNobody(error.cause));
}

function refusal(where: string, what: string, error: JetStreamApiError): RefusedError {
  return new RefusedError(`${where}: ${what}: ${error.message} (JetStream error ${error.code})`, {
    code: "LO_STORE_REFUSED",
    hint: "Check the server's limits and disk: nats server report jetstream",
    cause: error,
  });
}

function unanswered(where: string, what: string, cause: unknown): LightsoutError {
  const why = messageOf(cause);
  return new LightsoutError("LO_STORE_UNREACHABLE", `${where}: ${what}: no answer: ${why}`, {
    hint: "The request may have taken effect. Check that a majority of the servers run, with JetStream on",
    cause,
  });
}
