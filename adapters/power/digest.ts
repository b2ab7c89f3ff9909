import { createHash, randomBytes } from "node:crypto";

/**
 * HTTP digest authentication (RFC 7616) with one device. Sends nothing itself.
 *
 * A read that gets 401 calls `learn` and is sent once more; a second 401 means that the password is wrong. An act must not be sent twice,
 * so it reads before its gate, and its one request uses the challenge from this read.
 */
export interface Digest {
  /** The `Authorization` header for the next request, or `undefined` before the first challenge. Every call counts as one request. */
  authorization(method: string, uri: string): string | undefined;
  /** Keeps the challenge in the `WWW-Authenticate` header of a 401. Returns `undefined` if the header has none that we can answer. */
  learn(header: string | undefined): Challenge | undefined;
}

export interface Challenge {
  readonly realm: string;
  readonly nonce: string;
  /** The password was right, but the nonce has expired. */
  readonly stale: boolean;
  readonly algorithm: keyof typeof hashes;
  readonly opaque: string | undefined;
}

/** Node's names of the algorithms. */
const hashes = { MD5: "md5", "SHA-256": "sha256" } as const;

/** @param cnonce makes the client's nonce; default random */
export function createDigest(login: { user: string; password: string }, cnonce = () => randomBytes(16).toString("hex")): Digest {
  let challenge: Challenge | undefined;
  let count = 0;
  return {
    learn(header) {
      challenge = readChallenge(header ?? "");
      count = 0;
      return challenge;
    },
    authorization(method, uri) {
      if (!challenge) return undefined;
      const { algorithm, nonce, opaque, realm } = challenge;
      const hash = (...parts: string[]) => createHash(hashes[algorithm]).update(parts.join(":")).digest("hex");
      count += 1;
      // AMT 16.1.25 and later refuse a count that does not have eight digits.
      const nc = count.toString(16).padStart(8, "0");
      const ours = cnonce();
      const response = hash(hash(login.user, realm, login.password), nonce, nc, ours, "auth", hash(method, uri));
      const texts = { username: login.user, realm, nonce, uri, response, cnonce: ours, ...(opaque !== undefined && { opaque }) };
      const quoted = Object.entries(texts).map(([name, text]) => `${name}="${text.replace(/["\\]/g, "\\$&")}"`);
      // MD5 is the default, so it is left out.
      return `Digest ${[...quoted, "qop=auth", `nc=${nc}`, ...(algorithm === "MD5" ? [] : [`algorithm=${algorithm}`])].join(", ")}`;
    },
  };
}

/** The parameters of a `Digest` header, by their names in lower case. Empty for another scheme. */
export function digestParameters(header: string): ReadonlyMap<string, string> {
  const found = new Map<string, string>();
  if (!/^digest\s/i.test(header)) return found;
  for (const [, name = "", quoted, bare = ""] of header.slice(7, 2048).matchAll(/[\s,]*([\w-]+)\s*=\s*(?:"((?:[^"\\]|\\.)*)"|([^\s,]*))/gy))
    found.set(name.toLowerCase(), quoted?.replace(/\\(.)/g, "$1") ?? bare);
  return found;
}

function readChallenge(header: string): Challenge | undefined {
  const given = digestParameters(header);
  const [realm, nonce] = [given.get("realm"), given.get("nonce")];
  const algorithm = (given.get("algorithm") ?? "MD5").toUpperCase();
  const offered = (given.get("qop") ?? "").split(",").map((qop) => qop.trim());
  if (realm === undefined || !nonce || !offered.includes("auth") || (algorithm !== "MD5" && algorithm !== "SHA-256")) return undefined;
  return { realm, nonce, algorithm, stale: given.get("stale")?.toLowerCase() === "true", opaque: given.get("opaque") };
}
