import { hostname } from "node:os";
import { dirname } from "node:path";
import type { AddedToken, TokenEntry } from "#adapters/cli/token-hooks.ts";
import { readBytes } from "#adapters/files/read.ts";
import { fingerprintOf } from "#adapters/http/certificate.ts";
import { createToken } from "#adapters/http/token.ts";
import { hostInUrl, isLoopback } from "#adapters/url-host.ts";
import { LightsoutError, systemClock } from "#events";
import { ConfigError, parseConfig } from "../load.ts";
import { lockoutWarnings } from "../lockout.ts";
import { isRawMap, readDocument } from "../schema/document.ts";
import { hasTls } from "../schema/http.ts";
import type { Config } from "../schema/schema.ts";
import type { Environment } from "../schema/secret.ts";
import { readCertificate } from "../wire/api-certificate.ts";
import { listenOf } from "./doctor/server.ts";
import { withTokens } from "./init/edit.ts";
import { edited, replaceFile } from "./init/file.ts";

/** `lightsout token create <name>`: adds a token to the configuration file. It needs no secrets, and no running Lightsout. */
export async function addToken(file: string, entry: TokenEntry, env: Environment): Promise<AddedToken> {
  const bytes = await readBytes(file, "configuration");
  const names = tokenNames(file, bytes);
  if (names.includes(entry.name)) {
    const hint = "Choose another name, or first remove that token from http.tokens";
    throw new LightsoutError("LO_TOKEN_EXISTS", `${file} already has a token named ${entry.name}`, { hint });
  }
  const isFirst = names.length === 0;
  const needsOwner = isFirst && (entry.role !== "admin" || entry.program === true);
  const owner = needsOwner ? { name: entry.name === "owner" ? "admin" : "owner", ...createToken() } : undefined;
  const entries: TokenEntry[] = owner ? [{ name: owner.name, role: "admin", sha256: owner.sha256 }, entry] : [entry];
  const changed = edited(bytes, withTokens, entries);
  // Only the result must be valid: a file that listens beyond loopback is not, until it has its first token.
  const config = parseConfig(changed, { file, folder: dirname(file), env, offline: { onReference: () => undefined } });
  const now = systemClock.now();
  if ((config.http.tokens.at(-1)?.expires ?? Infinity) <= now)
    throw new LightsoutError("LO_TOKEN_INVALID", `The expiry date ${entry.expires} is in the past`, { hint: "Choose a later date" });
  const { isPrivate, ...addresses } = await addressesOf(config, env);
  await replaceFile(file, changed);
  const warnings = [
    ...(isFirst ? ["Everybody now needs a token or a login link, including root, scripts and Prometheus on this host"] : []),
    ...lockoutWarnings(config, now).map(({ fix, message }) => `${message}. ${fix}`),
    ...(isPrivate ? ["Only this host can reach Lightsout. For other computers, set http.listen to an address in your network"] : []),
  ];
  return { site: config.site, ...addresses, warnings, ...(owner && { owner: { name: owner.name, token: owner.token } }) };
}

function tokenNames(file: string, bytes: Uint8Array): unknown[] {
  const { problems, value } = readDocument(file, bytes);
  if (problems.length > 0) throw new ConfigError(file, problems);
  const tokens = isRawMap(value) && isRawMap(value.http) ? value.http.tokens : [];
  return Array.isArray(tokens) ? tokens.filter(isRawMap).map(({ name }) => name) : [];
}

async function addressesOf(config: Config, env: Environment): Promise<Pick<AddedToken, "local" | "url"> & { isPrivate: boolean }> {
  const { tls, url } = config.http;
  const { host, port } = listenOf(config, env.LIGHTSOUT_LISTEN);
  const isSecure = hasTls(tls, host);
  const urlWith = (forWildcard: string): string =>
    `${isSecure ? "https" : "http"}://${["0.0.0.0", "::"].includes(host) ? forWildcard : hostInUrl(host)}:${port}`;
  const certificate = isSecure ? await readCertificate(tls) : undefined;
  return {
    local: { url: urlWith("127.0.0.1"), ...(certificate && { fingerprint: fingerprintOf(certificate) }) },
    url: url ?? urlWith(hostname()),
    isPrivate: url === undefined && isLoopback(host),
  };
}
