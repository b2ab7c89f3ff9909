import { LightsoutError } from "#events";

/** What is built on a connection. */
interface Connected {
  /** Throws `LO_STORE_UNREACHABLE` while the client reconnects by itself, and any other error if a new connection is needed. */
  check(): void;
  close(): Promise<void>;
}

/** A connection that is opened on demand. */
export interface Reconnecting<Value> {
  /** Rejects while it does not work. The next call tries again. */
  get(): Promise<Value>;
  close(): Promise<void>;
}

/** The client reconnects only after a first success, and never renews a subscription that was denied. This covers both. */
export function createReconnecting<Value extends Connected>(open: () => Promise<Value>): Reconnecting<Value> {
  let opening: Promise<Value> | undefined;
  let isClosed = false;
  const discard = async (): Promise<void> => {
    const discarded = opening;
    opening = undefined;
    await (await discarded?.catch(() => undefined))?.close();
  };
  return {
    async get() {
      if (isClosed) throw new LightsoutError("LO_STORE_CLOSED", "The connection to NATS is closed");
      opening ??= open();
      let value: Value | undefined;
      try {
        value = await opening;
        value.check();
        return value;
      } catch (error) {
        if (!value || (error as LightsoutError).code !== "LO_STORE_UNREACHABLE") await discard();
        throw error;
      }
    },
    close() {
      isClosed = true;
      return discard();
    },
  };
}
