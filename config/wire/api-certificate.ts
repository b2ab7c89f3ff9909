import { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { hostname, networkInterfaces } from "node:os";
import { type FileError, isAbsent } from "#adapters/files/error.ts";
import type { FileKind } from "#adapters/files/kinds.ts";
import { readText } from "#adapters/files/read.ts";
import { createKey, fingerprintOf, type KeyPair, readPair } from "#adapters/http/certificate.ts";
import { writePrivate } from "#adapters/private-file.ts";
import { hostOf } from "#adapters/url-host.ts";
import { type Clock, type Controller, dayMs, explain, LightsoutError, type RuntimeLog } from "#events";
import { type ApiTls, hasTls } from "../schema/http.ts";

export interface ApiCertificate {
  readonly pair: KeyPair;
  /** People compare this fingerprint at `lightsout login`. Only set if Lightsout made the certificate itself. */
  readonly fingerprint?: string;
  /**
   * Checks every minute for a new certificate, renews a self-signed one if due, and passes it to `use`. If that fails, the
   * old certificate stays in use.
   */
  renewal(use: (pair: KeyPair) => void): Controller;
}

/** Returns `undefined` if the API is served without TLS. */
export async function openCertificate(
  tls: ApiTls,
  options: { host: string; url?: string | undefined; clock: Clock; log: Pick<RuntimeLog, "note"> },
): Promise<ApiCertificate | undefined> {
  const { clock, host, log, url } = options;
  if (!hasTls(tls, host)) return undefined;
  const names = namesOf(host);
  const external = url === undefined ? [] : [hostOf(url)].filter(isValidName);
  const read = () => (tls.kind === "files" ? readFiles(tls) : keepOwn(tls.file, names, external, clock.now()));
  const pair = await read();
  return {
    pair,
    ...(tls.kind === "self-signed" && { fingerprint: fingerprintOf(readPair(pair)) }),
    renewal(use) {
      let used = pair;
      const reconcile = async (): Promise<void> => {
        const now = await read();
        if (now.cert === used.cert && now.key === used.key) return;
        use(now);
        used = now;
        log.note("info", `the API uses a new certificate, valid until ${readPair(now).validTo}`);
      };
      return { name: "api-certificate", task: "renew the API's certificate", runsOn: "all", everyMs: 60_000, isJittered: true, reconcile };
    },
  };
}

/** Reads the current certificate file. Returns `undefined` if it is missing or unreadable. Never creates a certificate. */
export async function readCertificate(tls: Exclude<ApiTls, { kind: "off" }>): Promise<X509Certificate | undefined> {
  const text = await readPem(tls.kind === "files" ? tls.cert : tls.file).catch(() => undefined);
  try {
    return text === undefined ? undefined : new X509Certificate(text.slice(text.indexOf("-----BEGIN CERTIFICATE")));
  } catch {
    return undefined;
  }
}

async function readFiles(tls: Extract<ApiTls, { kind: "files" }>): Promise<KeyPair> {
  const pair = { cert: (await readPem(tls.cert)) ?? "", key: (await readPem(tls.key)) ?? "" };
  readPair(pair);
  return pair;
}

/** Returns `undefined` if the file does not exist. */
const readPem = (file: string, kind: FileKind = "certificate"): Promise<string | undefined> =>
  readText(file, kind).catch((error: FileError) => {
    if (isAbsent(error)) return undefined;
    throw new LightsoutError("LO_HTTP_CERTIFICATE", error.message, { hint: error.hint });
  });

const validDays = 3650;
const renewBeforeMs = 90 * dayMs;

/**
 * Reads Lightsout's own certificate from `file`, and creates or renews it if needed. Renewal keeps the key, because clients pin the key.
 * A new certificate also covers the `external` names. They never cause a renewal, because Prometheus and browsers pin the whole certificate.
 */
async function keepOwn(file: string, names: readonly string[], external: readonly string[], now: number): Promise<KeyPair> {
  const kept = await readOwn(file);
  if (kept?.cert !== undefined) {
    const pair = { cert: kept.cert, key: kept.key };
    const read = readPair(pair);
    if (read.subject !== "CN=Lightsout") {
      throw new LightsoutError("LO_HTTP_CERTIFICATE", `${file} contains a certificate that Lightsout did not create`, {
        hint: "Set it as http.tls.cert and http.tls.key instead. Lightsout never overwrites those files",
      });
    }
    const covered = names.every((name) => (isIP(name) ? read.checkIP(name) : read.checkHost(name)) !== undefined);
    if (covered && read.validToDate.getTime() - now > renewBeforeMs) return pair;
  }
  const key = kept?.key ?? createKey();
  const { signOwn } = await import("#adapters/http/self-signed.ts");
  const cert = signOwn(key, { names: [...new Set([...names, ...external])], now, days: validDays });
  await writePrivate(file, key + cert).catch((error: unknown) => {
    throw new LightsoutError("LO_HTTP_CERTIFICATE", `the API's own certificate cannot be saved: ${explain(error)}`, {
      hint: "Set http.tls.selfSigned to a file that Lightsout can write",
    });
  });
  return { cert, key };
}

/** Returns `undefined` if the file does not exist yet. */
async function readOwn(file: string): Promise<{ readonly key: string; readonly cert: string | undefined } | undefined> {
  // An empty file gets the advice below, which fits a file that Lightsout wrote.
  const text = await readPem(file, "other");
  if (text === undefined) return undefined;
  const blocks = text.match(/-----BEGIN ([A-Z ]+)-----[^-]+-----END \1-----\n?/g) ?? [];
  const key = blocks.find((block) => block.includes("PRIVATE KEY"));
  if (key !== undefined) return { key, cert: blocks.find((block) => block.includes("BEGIN CERTIFICATE")) };
  throw new LightsoutError("LO_HTTP_CERTIFICATE", `${file} contains no private key`, {
    hint: "Restore the old file, or remove it: Lightsout then creates a new key, and everybody must log in again",
  });
}

/**
 * The names and addresses that the certificate covers: those of this host, or only `host` if the API listens on one address. Names that are
 * not valid in DNS are left out, because a certificate cannot contain them.
 */
function namesOf(host: string): readonly string[] {
  const all = Object.values(networkInterfaces()).flatMap((addresses = []) => addresses.map(({ address }) => address));
  const outer = ["0.0.0.0", "::"].includes(host) ? all.filter((address) => !address.startsWith("fe80:")) : [host];
  return [...new Set(["localhost", "127.0.0.1", "::1", hostname(), ...outer])].filter(isValidName);
}

const isValidName = (name: string): boolean => isIP(name) !== 0 || /^[a-z0-9.-]+$/i.test(name);
