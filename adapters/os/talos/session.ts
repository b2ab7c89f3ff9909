import { type ClientHttp2Session, connect } from "node:http2";
import type { SecureContextOptions, TLSSocket } from "node:tls";
import type { Clock } from "#events";
import { humanDuration, raceAbort } from "#events";
import { hostInUrl } from "../../url-host.ts";
import { type Handshake, type TalosAddress, tlsHandshake } from "./handshake.ts";

/** One HTTP/2 connection to one machine. It is opened when it is needed, and again after it breaks. */
export interface Session {
  readonly authority: string;
  /**
   * Returns the open connection. We have verified the peer's certificate, and the peer has accepted ours: it has sent its HTTP/2 settings.
   * Rejects with the error of the socket or of `verify`.
   */
  open(signal: AbortSignal): Promise<ClientHttp2Session>;
  /** Like `open`, but the peer has also just responded. A connection that only looks open, because the machine was cut off, is replaced. */
  openAlive(signal: AbortSignal): Promise<ClientHttp2Session>;
  /** Call this after a request on the connection timed out. It pings the peer and closes the connection if there is no response. */
  checkAlive(connection: ClientHttp2Session | undefined): void;
  close(): void;
}

export function createSession(options: {
  address: TalosAddress;
  /** Called for every new connection, because certificates are renewed while the process runs. */
  tls: () => SecureContextOptions;
  /** Throws if the peer is not the expected machine. */
  verify: (handshake: Handshake) => void;
  clock: Clock;
  timeoutMs: number;
}): Session {
  const { address, clock, timeoutMs } = options;
  const authority = new URL(`https://${hostInUrl(address.host)}:${address.port ?? 50_000}`).origin;
  const all = new Map<ClientHttp2Session, TLSSocket>();
  let current: ClientHttp2Session | undefined;
  let opening: Promise<ClientHttp2Session> | undefined;
  let closed = false;

  const forget = (connection: ClientHttp2Session | undefined) => {
    if (current === connection) current = undefined;
  };
  const dial = async (): Promise<ClientHttp2Session> => {
    const handshake = await tlsHandshake(address, options.tls(), { clock, timeoutMs, signal: undefined });
    try {
      options.verify(handshake);
    } catch (error) {
      handshake.socket.destroy();
      throw error;
    }
    const connection = connect(authority, { createConnection: () => handshake.socket });
    all.set(connection, handshake.socket);
    connection.on("error", () => forget(connection));
    // When TLS fails after the handshake, for example because the machine rejects our certificate, Node 24 destroys the session without an
    // error and leaves the socket open. Only the socket reports the failure.
    handshake.socket.once("error", () => handshake.socket.destroy());
    handshake.socket.once("close", () => {
      all.delete(connection);
      forget(connection);
    });
    connection.once("goaway", () => forget(connection));
    await settled(connection, "no HTTP/2 settings", (done) => connection.once("remoteSettings", done));
    if (closed) connection.destroy();
    else current = connection;
    return connection;
  };

  /** Waits for a response from the peer. If none arrives in time, the connection is destroyed. */
  const settled = async (connection: ClientHttp2Session, what: string, begin: (done: () => void) => void) => {
    const over = new AbortController();
    let fail: (error: Error) => void = () => undefined;
    const socket = all.get(connection);
    const onClose = () => fail(Object.assign(new Error("the connection was closed"), { code: "ECONNRESET" }));
    try {
      await new Promise<void>((resolve, reject) => {
        fail = reject;
        if (!socket) return onClose();
        connection.on("error", reject);
        socket.on("error", reject).once("close", onClose);
        begin(resolve);
        void clock.sleep(timeoutMs, over.signal).then(
          () => reject(Object.assign(new Error(`${what} within ${humanDuration(timeoutMs)}`), { code: "ETIMEDOUT" })),
          () => undefined,
        );
      });
    } catch (error) {
      forget(connection);
      connection.destroy();
      throw error;
    } finally {
      over.abort();
      connection.off("error", fail);
      socket?.off("error", fail).off("close", onClose);
    }
  };
  const ping = (connection: ClientHttp2Session) =>
    settled(connection, "no answer to a ping", (done) => connection.ping((error) => error === null && done()));

  const open = async (signal: AbortSignal): Promise<ClientHttp2Session> => {
    signal.throwIfAborted();
    if (closed) throw new Error("closed");
    if (current && !current.destroyed && !current.closed) return current;
    opening ??= dial().finally(() => {
      opening = undefined;
    });
    return await raceAbort(opening, signal);
  };

  return {
    authority,
    open,
    async openAlive(signal) {
      const known = current;
      const connection = await open(signal);
      if (connection !== known) return connection;
      try {
        await raceAbort(ping(connection), signal);
        return connection;
      } catch {
        signal.throwIfAborted();
        return await open(signal);
      }
    },
    checkAlive(connection) {
      if (connection && !connection.destroyed) ping(connection).catch(() => undefined);
    },
    close() {
      closed = true;
      for (const connection of all.keys()) connection.destroy();
    },
  };
}
