import { constants } from "node:crypto";
import { buildConnector } from "undici";
import { z } from "zod";
import { DeviceError } from "#events";
import { readTextSync } from "../files/read.ts";
import { checkedConnector, fetchServerCertificate } from "../server-certificate.ts";
import { flag, like, path, Refused, section, value } from "../values.ts";

/** The SHA-256 fingerprint of a certificate. */
export const pin = value(
  "the certificate's SHA-256 fingerprint",
  (given) => {
    const digits = fingerprintOf(given);
    return /^[0-9a-f]{64}$/.test(digits)
      ? digits
      : new Refused(
          "is not a SHA-256 fingerprint",
          "Write 64 hexadecimal digits, as `openssl x509 -noout -fingerprint -sha256` prints them",
        );
  },
  like(/^([sS][hH][aA]-?256[:=/ ]?)?([0-9A-Fa-f]{2}:?){32}$/),
);

/** The key `tls` of every BMC that speaks HTTPS. Without it, the certificate that is seen first is the only one accepted. */
export const tls = section({
  ca: path.optional().describe("PEM file with the certificate authority that signs the BMC's certificate."),
  pin: pin.optional().describe("SHA-256 fingerprint of the only certificate to accept."),
  trustOnFirstUse: flag.optional().describe("Pins the first certificate that the BMC presents; the default if no other check is set."),
  legacy: flag.optional().describe("Also accepts TLS 1.0 and old renegotiation, which old iDRAC and iLO need; default false."),
  plain: flag.optional().describe("Uses HTTP without TLS: anyone on the network can read the password; default false."),
})
  .transform(chooseCheck)
  .prefault({})
  .describe("How to check the certificate of a BMC that uses HTTPS.");

/** The key `tls` of a server that is not a BMC. It is checked in the same way, but `legacy` and `plain` are not allowed. */
export const serverTls = section({
  ca: path.optional().describe("PEM file with the certificate authority that signs the server's certificate."),
  pin: pin.optional().describe("SHA-256 fingerprint of the only certificate to accept."),
  trustOnFirstUse: flag
    .optional()
    .describe("Pins the first certificate that the server presents; the default. If false, a public CA must sign the certificate."),
})
  .transform(chooseCheck)
  .prefault({})
  .describe("How to check the server's certificate.");

/** The key `tls` of a server whose certificate is renewed often, so that the first one cannot be pinned. */
export const verifiedTls = section({
  ca: path.optional().describe("PEM file with the certificate authority that signs the server's certificate; defaults to the public CAs."),
  pin: pin.optional().describe("SHA-256 fingerprint of the only certificate to accept."),
  plain: flag
    .optional()
    .describe("Uses HTTP without TLS: anyone on the network can read the token; default false, or true for a Shelly without tls."),
})
  .transform((written, context) => chooseCheck({ ...written, trustOnFirstUse: false }, context))
  .prefault({})
  .describe("How to check the server's certificate.");

type WrittenTls = Partial<Record<"ca" | "pin", string | undefined> & Record<"trustOnFirstUse" | "legacy" | "plain", boolean | undefined>>;

function chooseCheck({ ca, legacy = false, pin, plain = false, trustOnFirstUse }: WrittenTls, context: z.RefinementCtx): BmcTls {
  const ways = { ca: ca !== undefined, pin: pin !== undefined, trustOnFirstUse: trustOnFirstUse === true, plain };
  const given = Object.entries(ways).flatMap(([way, is]) => (is ? [way] : []));
  if (given.length > 1) {
    const message = `${given.join(" and ")} cannot be used together`;
    context.addIssue({ code: "custom", message, params: { fix: "Keep one of them" }, input: undefined });
    return z.NEVER;
  }
  if (plain) return { verify: "plain", legacy };
  if (pin !== undefined) return { verify: "pin", pin, legacy };
  if (ca !== undefined) return { verify: "ca", ca, legacy };
  return trustOnFirstUse === false ? { verify: "ca", legacy } : { verify: "first-use", legacy };
}

/** How a BMC's certificate is verified, as configured. `plain` means HTTP without a certificate. */
export type BmcTls = {
  /** Accept TLS 1.0 and old renegotiation, as old iDRAC and iLO need. */
  readonly legacy: boolean;
} & (
  | { readonly verify: "ca"; readonly ca?: string }
  /** Lower-case hexadecimal SHA-256 of the certificate. */
  | { readonly verify: "pin"; readonly pin: string }
  | { readonly verify: "first-use" }
  | { readonly verify: "plain" }
);

/** Stores the fingerprints of BMC certificates. */
export interface Pins {
  get(machine: string): Promise<string | undefined> | string | undefined;
  set(machine: string, fingerprint: string): Promise<void> | void;
}

/**
 * How a BMC's certificate is verified. `ca`: by these PEM certificates, or by those that Node knows, including the host name. `pin`: exactly
 * this SHA-256 fingerprint (hexadecimal, colons optional). `pins`: trusted on first use and pinned from then on. `plain`: no TLS at all;
 * everyone on the network can read the password. `legacy` also accepts TLS 1.0 and the weak keys of BMCs made before about 2015.
 */
export type TlsCheck =
  | { readonly ca: string | undefined; readonly legacy?: boolean }
  | { readonly pin: string; readonly legacy?: boolean }
  | { readonly pins: Pins; readonly legacy?: boolean }
  | { readonly plain: true };

/** For a connection that pins nothing on first use. */
export const noPins: Pins = { get: () => undefined, set: () => undefined };

/** Reads what is needed to verify a certificate as configured. Throws if the file with the certificate authority cannot be read. */
export function tlsCheck(tls: BmcTls, pins: Pins): TlsCheck {
  const { legacy } = tls;
  if (tls.verify === "plain") return { plain: true };
  if (tls.verify === "pin") return { pin: tls.pin, legacy };
  if (tls.verify === "first-use") return { pins, legacy };
  return { ca: tls.ca === undefined ? undefined : readTextSync(tls.ca, "certificate"), legacy };
}

/** TLS settings for BMCs made before about 2015. */
const oldTls = { minVersion: "TLSv1" as const, ciphers: "DEFAULT@SECLEVEL=0", secureOptions: constants.SSL_OP_LEGACY_SERVER_CONNECT };

/** The certificate that a BMC presents. */
export interface ShownCertificate {
  /** SHA-256, lower-case hexadecimal. */
  readonly fingerprint: string;
  readonly subject: string;
  /** Absent if the certificate has signed itself. */
  readonly issuer?: string;
  /** An authority that this computer trusts confirms it for this address. */
  readonly isTrusted?: true;
  /** Start and end of its validity, in milliseconds since the epoch. */
  readonly validFrom: number;
  readonly validTo: number;
}

/**
 * Reads the certificate in a TLS handshake and disconnects. Sends, verifies and pins nothing. Rejects with a `DeviceError` (effect none),
 * which names `target`.
 */
export async function fetchBmcCertificate(options: {
  target: string;
  host: string;
  port: number;
  legacy?: boolean;
  signal: AbortSignal;
}): Promise<ShownCertificate> {
  const { host, legacy, port, signal, target } = options;
  try {
    const { certificate: shown, untrusted } = await fetchServerCertificate({ host, port, ...(legacy ? oldTls : {}) }, signal);
    return {
      fingerprint: fingerprintOf(shown.fingerprint256),
      subject: inOneLine(shown.subject),
      ...(shown.issuer !== shown.subject && { issuer: inOneLine(shown.issuer) }),
      ...(untrusted === undefined && { isTrusted: true }),
      validFrom: shown.validFromDate.getTime(),
      validTo: shown.validToDate.getTime(),
    };
  } catch (cause) {
    const why = cause instanceof Error ? ((cause as NodeJS.ErrnoException).code ?? cause.message) : String(cause);
    const about = { target, operation: "read the certificate", effect: "none" } as const;
    const hint = "Check the BMC's address, power and network; an old BMC may need tls.legacy";
    throw new DeviceError("LO_BMC_UNREACHABLE", about, `${host}:${port}: no TLS connection: ${why}`, { cause, hint });
  }
}

/** Node returns `undefined` for an empty name, although its types do not allow it. */
const inOneLine = (name: string | undefined): string => (name ?? "").replaceAll("\n", ", ");

/** A SHA-256 fingerprint in one spelling: lower-case hexadecimal without colons, and without the `SHA256:` that tools print before it. */
export function fingerprintOf(text: string): string {
  return text
    .replace(/^sha-?256[:=/ ]?/i, "")
    .replaceAll(":", "")
    .toLowerCase();
}

/**
 * Opens sockets to one BMC and returns only those with the expected certificate. Otherwise fails with `LO_BMC_CERTIFICATE` (effect none)
 * before any HTTP is sent.
 */
export function createConnector(options: { machine: string; tls: TlsCheck; connectMs: number }): buildConnector.connector {
  const { machine, tls, connectMs } = options;
  const common = { timeout: connectMs, allowH2: false };
  if ("plain" in tls) return buildConnector(common);
  const old = tls.legacy ? oldTls : {};
  if ("ca" in tls) return buildConnector({ ...common, ...old, ...(tls.ca !== undefined && { ca: tls.ca }) });

  return checkedConnector({ ...common, ...old }, async (shown) => {
    const seen = shown?.fingerprint256;
    if (seen === undefined) throw wrong(machine, "the BMC presented no certificate");
    const pinned = "pin" in tls ? tls.pin : await tls.pins.get(machine);
    if (pinned === undefined && "pins" in tls) await tls.pins.set(machine, fingerprintOf(seen));
    else if (pinned === undefined || fingerprintOf(pinned) !== fingerprintOf(seen)) {
      throw wrong(machine, `the certificate changed: pinned ${fingerprintOf(pinned ?? "")}, seen ${fingerprintOf(seen)}`);
    }
  });
}

function wrong(machine: string, why: string): DeviceError {
  return new DeviceError("LO_BMC_CERTIFICATE", { target: machine, operation: "connect", effect: "none" }, why, {
    hint: "If the device has a new certificate, pin its new fingerprint or set tls.ca to its issuer. Otherwise, someone may be intercepting the connection",
  });
}
