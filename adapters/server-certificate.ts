import type { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { type ConnectionOptions, connect, TLSSocket } from "node:tls";
import { buildConnector } from "undici";

/** The certificate that a server shows to every client. */
export interface Shown {
  readonly certificate: X509Certificate;
  /** Why no certificate authority that this computer trusts confirms the certificate for this name. Absent if one does. */
  readonly untrusted?: string;
}

/**
 * Reads the certificate of a server with a TLS handshake, and disconnects. Sends no data, and accepts any certificate. Rejects with the
 * error of the connection.
 */
export function fetchServerCertificate(at: ConnectionOptions & { readonly host: string }, signal: AbortSignal): Promise<Shown> {
  return new Promise((resolve, reject) => {
    const socket = connect({ rejectUnauthorized: false, ...(isIP(at.host) ? {} : { servername: at.host }), ...at });
    const fail = (cause: unknown) => {
      socket.destroy();
      reject(cause);
    };
    const aborted = () => fail(signal.reason);
    signal.addEventListener("abort", aborted, { once: true });
    socket.once("close", () => signal.removeEventListener("abort", aborted));
    socket.on("error", fail);
    socket.once("end", () => fail(new Error("it closed the connection")));
    socket.once("secureConnect", () => {
      const certificate = socket.getPeerX509Certificate();
      if (!certificate) return fail(new Error("it presented no certificate"));
      const { authorizationError, authorized } = socket;
      socket.destroy();
      resolve({ certificate, ...(!authorized && { untrusted: String(authorizationError) }) });
    });
    if (signal.aborted) aborted();
  });
}

/** A server that was accepted: its certificate, and the TLS session that only the same server can resume. */
interface Known {
  readonly certificate: X509Certificate | undefined;
  readonly session: Buffer | undefined;
}

/**
 * Opens connections to one server, whose certificate is verified by `check` instead of a certificate authority. If `check` rejects, the
 * connection is closed before any HTTP is sent.
 *
 * `check` runs for every connection. As long as the server resumes its TLS session, `check` gets the certificate of the first connection: a
 * resumed session shows no certificate, and every read of a certificate keeps some kilobytes of native memory allocated (Node 24).
 */
export function checkedConnector(
  options: buildConnector.BuildOptions,
  check: (shown: X509Certificate | undefined) => Promise<void>,
): buildConnector.connector {
  let known: Known | undefined;
  const admit = async (socket: TLSSocket, resumed: Known | undefined) => {
    const certificate = resumed && socket.isSessionReused() ? resumed.certificate : socket.getPeerX509Certificate();
    await check(certificate);
    known = { certificate, session: socket.getSession() };
    // With TLS 1.3, the data for resuming a session arrives after the handshake.
    socket.on("session", (session: Buffer) => {
      known = { certificate, session };
    });
  };
  return (target, done) => {
    const before = known;
    // Undici would also cache the sessions of servers that were not accepted.
    const open = buildConnector({ ...options, rejectUnauthorized: false, maxCachedSessions: 0, session: before?.session });
    return open(target, (error, socket) => {
      if (error || !socket) {
        // The server may have refused its old session. The next connection starts a new one.
        known = undefined;
        return done(error ?? new Error("no socket"), null);
      }
      (socket instanceof TLSSocket ? admit(socket, before) : check(undefined)).then(
        () => done(null, socket),
        (failure: unknown) => {
          known = undefined;
          socket.destroy();
          done(failure instanceof Error ? failure : new Error(String(failure)), null);
        },
      );
    });
  };
}
