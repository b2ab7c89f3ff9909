import { createHash, X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { connect, type SecureContextOptions, type TLSSocket } from "node:tls";
import type { Clock } from "#events";
import { humanDuration } from "#events";
import type { WrongDate } from "../wrong-date.ts";

/** Address of a machine's Talos API. */
export interface TalosAddress {
  readonly host: string;
  /** @default 50000 */
  readonly port?: number;
  /** The name that the certificate must have, if it is not `host`. */
  readonly servername?: string;
}

/** The peer is not the expected machine. Only the handshake was sent to it. */
export class PeerError extends Error {
  readonly hint: string | undefined;
  constructor(message: string, hint?: string) {
    super(message);
    this.hint = hint;
  }
}

/** Common name in the temporary certificate of a machine that has no configuration. */
export const maintenanceName = "maintenance-service.talos.dev";

/**
 * Result of a TLS handshake. Read name and fingerprint before the socket is destroyed, and only if you need them: every read of a
 * certificate retains some kilobytes of native memory (Node 24).
 */
export interface Handshake {
  readonly socket: TLSSocket;
  /** The certificate is signed by our CA and valid for this address. */
  readonly trusted: boolean;
  /** Why the certificate is not trusted, as OpenSSL or Node name the reason. */
  readonly why: string;
  /** The certificate's common name; `undefined` without one. */
  readonly name: string | undefined;
  /** base64 of the SHA-256 of the public key, the format of talosctl's `--cert-fingerprint`. */
  readonly fingerprint: string | undefined;
  /** Set if only its dates keep the certificate from being trusted. */
  readonly wrongDate: WrongDate | undefined;
}

/**
 * Connects and does the TLS handshake. The caller decides whether to trust the certificate; nothing else has been sent yet. Rejects with
 * the socket's error, or with the signal's reason.
 */
export async function tlsHandshake(
  address: TalosAddress,
  tls: SecureContextOptions,
  limits: { clock: Clock; timeoutMs: number; signal: AbortSignal | undefined },
): Promise<Handshake> {
  const { host, port = 50_000, servername } = address;
  const name = servername ?? (isIP(host) ? undefined : host);
  limits.signal?.throwIfAborted();
  const done = new AbortController();
  const socket = connect({ host, port, ALPNProtocols: ["h2"], rejectUnauthorized: false, ...(name ? { servername: name } : {}), ...tls });
  try {
    await new Promise<void>((resolve, reject) => {
      const stop = () => reject(limits.signal?.reason);
      limits.signal?.addEventListener("abort", stop, { once: true });
      done.signal.addEventListener("abort", () => limits.signal?.removeEventListener("abort", stop), { once: true });
      socket.once("secureConnect", resolve);
      socket.on("error", reject);
      socket.once("close", () => reject(Object.assign(new Error("closed during the handshake"), { code: "ECONNRESET" })));
      const late = Object.assign(new Error(`no TLS handshake within ${humanDuration(limits.timeoutMs)}`), { code: "ETIMEDOUT" });
      void limits.clock.sleep(limits.timeoutMs, done.signal).then(
        () => reject(late),
        () => undefined,
      );
    });
  } catch (error) {
    socket.destroy();
    throw error;
  } finally {
    done.abort("done");
  }
  // TCP keepalive detects a peer that disappeared without closing. No regular HTTP/2 pings: a Go server treats them as abuse.
  socket.setKeepAlive(true, 15_000);
  let looked = false;
  let certificate: ReturnType<TLSSocket["getPeerX509Certificate"]>;
  // Read only once: Node 24 removes each certificate that it returns, so the next read would return the next one of the chain.
  const peer = () => {
    if (!looked) certificate = socket.getPeerX509Certificate();
    looked = true;
    return certificate;
  };
  const why = String(socket.authorizationError ?? "");
  return {
    socket,
    trusted: socket.authorized,
    why,
    get wrongDate() {
      const is = dateErrors.get(why);
      const shown = is && peer();
      if (!shown || !isIssuedFor(shown, name ?? host, tls.ca)) return undefined;
      return { is, from: shown.validFromDate.toISOString(), until: shown.validToDate.toISOString() };
    },
    get name() {
      const commonName = peer()
        ?.subject?.split("\n")
        .find((line) => line.startsWith("CN="));
      return commonName?.slice(3, 103);
    },
    get fingerprint() {
      const key = peer()?.publicKey.export({ type: "spki", format: "der" });
      return key && createHash("sha256").update(key).digest("base64");
    },
  };
}

const dateErrors: ReadonlyMap<string, WrongDate["is"]> = new Map([
  ["CERT_HAS_EXPIRED", "expired"],
  ["CERT_NOT_YET_VALID", "not-yet-valid"],
]);

/** OpenSSL reports only its last error, so a wrong date can hide another CA or address. The CAs of all clusters have the same name. */
function isIssuedFor(certificate: X509Certificate, host: string, ca: SecureContextOptions["ca"]): boolean {
  const authorities = String(ca ?? "").match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
  const matched = isIP(host) ? certificate.checkIP(host) : certificate.checkHost(host);
  return matched !== undefined && authorities.some((pem) => certificate.verify(new X509Certificate(pem).publicKey));
}
