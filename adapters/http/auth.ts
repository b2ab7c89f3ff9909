import { timingSafeEqual } from "node:crypto";
import type { Socket } from "node:net";
import { hasRole } from "#events";
import type { Role } from "../operator/port.ts";
import { createUserLookup } from "./local-user.ts";
import { ProblemError } from "./problem.ts";
import { tokenDigest } from "./token.ts";

/** A token from the configuration. */
export interface Token {
  readonly name: string;
  readonly role: Role;
  /** A program holds it: `adapters/operator/programs.ts` says what it may do. */
  readonly program?: boolean | undefined;
  /** SHA-256 of the token's text, hexadecimal. */
  readonly sha256: string;
  /** Milliseconds since the epoch. The token is refused from then on. */
  readonly expires?: number | undefined;
}

/** The caller of a request. */
export interface Caller {
  readonly name: string;
  readonly role: Role;
  /** The caller has a program's token. */
  readonly program?: boolean | undefined;
  /** When the caller's token expires, in milliseconds since the epoch. */
  readonly expires?: number | undefined;
  /** Set for another user of this host, if no tokens are configured. */
  readonly uid?: number;
  /** The id of the session, if the caller is a browser that has logged in. */
  readonly session?: string;
}

/** A caller without a valid token, if tokens are configured. */
export const nobody: Caller = { name: "nobody", role: "viewer" };

/** Root, or the user that runs Lightsout. */
export const local: Caller = { name: "local", role: "admin" };

const how = "Send the header: Authorization: Bearer <token>";

/**
 * Identifies callers by the `Authorization` header. If no tokens are configured, root and the user that runs Lightsout are `local` and may
 * do everything; other users of this host may only read.
 *
 * @param now the wall clock by which tokens expire
 */
export function createAuthenticator(
  tokens: readonly Token[],
  now: () => number,
  onExpired?: (token: string, socket: Socket | undefined) => void,
): (authorization: string | null, socket?: Socket | undefined) => Promise<Caller> {
  const known = tokens.map(({ sha256, ...who }) => ({ who, digest: Buffer.from(sha256, "hex") }));
  const userOf = createUserLookup();
  /** The caller of each local connection. A connection's user does not change, so it is looked up once. */
  const users = new WeakMap<Socket, Promise<Caller>>();
  const lookUp = async (socket: Socket): Promise<Caller> => {
    const uid = await userOf(socket);
    return uid === undefined ? local : { name: `user ${uid} of this host`, role: "viewer", uid };
  };
  return async (authorization, socket) => {
    if (known.length === 0) {
      if (!socket) return local;
      const who = users.get(socket) ?? lookUp(socket);
      users.set(socket, who);
      return who;
    }
    if (authorization === null) throw unauthorized("This request needs a token", "");
    const given = /^bearer +([\x21-\x7e]+)$/i.exec(authorization)?.[1];
    const digest = Buffer.from(tokenDigest(given ?? ""), "hex");
    // Every digest is compared, so that the time taken does not reveal which one came close.
    const mine = known.filter((token) => token.digest.length === digest.length && timingSafeEqual(token.digest, digest))[0];
    if (given === undefined || !mine) throw unauthorized("The token is not listed in http.tokens", invalid);
    const { expires, name } = mine.who;
    if (expires === undefined || now() < expires) return mine.who;
    // Only the holder of the token gets this message.
    const ended = new Date(expires).toISOString();
    const hint = "Create a new one with `lightsout token`, and ask an admin to add its sha256 to http.tokens";
    onExpired?.(name, socket);
    throw unauthorized(`The token ${name} expired at ${ended}`, invalid, { code: "LO_HTTP_EXPIRED", hint });
  };
}

/** Throws `LO_HTTP_FORBIDDEN` unless the caller's role is `needed` or higher. */
export function requireRole(who: Caller, needed: Role, what: string): void {
  if (hasRole(who.role, needed)) return;
  const token = `Use a token whose role in http.tokens is ${needed}${needed === "admin" ? "" : " or higher"}`;
  const user = "Run the command with sudo, or create a token: sudo lightsout token create <name> --role admin";
  const named = who.session === undefined ? `the token ${who.name}` : who.name;
  // The service's sandbox maps all other users to one id, which would only confuse.
  const asker = who.uid === undefined ? named : "without a token, every user except root and Lightsout's own";
  throw new ProblemError(
    403,
    "LO_HTTP_FORBIDDEN",
    `${what} needs the role ${needed}; ${asker} is ${who.role === "viewer" ? "a" : "an"} ${who.role}`,
    {
      hint: who.session === undefined ? (who.uid === undefined ? token : user) : `Ask an ${needed}`,
    },
  );
}

const invalid = ', error="invalid_token"';

/** A 401. `extra` is appended to its `WWW-Authenticate`. */
export const unauthorized = (detail: string, extra: string, { code = "LO_HTTP_UNAUTHORIZED", hint = how } = {}) =>
  new ProblemError(401, code, detail, {
    hint,
    headers: { "www-authenticate": `Bearer realm="lightsout"${extra}` },
  });

const loopback = /^(localhost|127(\.\d{1,3}){3}|\[::1\])(:\d{1,5})?$/;

/**
 * Blocks web pages while no tokens are configured: a page may resolve its own name to 127.0.0.1 (DNS rebinding) or post here from another
 * origin. Throws `LO_HTTP_HOST` unless the `Host` is a loopback name, and `LO_HTTP_ORIGIN` for a page from another origin.
 */
export function requireLoopback({ headers, url }: Request): void {
  const own = new URL(url);
  const [host, origin] = [headers.get("host") ?? own.host, headers.get("origin")];
  const name = host.toLowerCase();
  if (!loopback.test(name)) {
    throw new ProblemError(421, "LO_HTTP_HOST", `Host "${host}" is not this machine's loopback, and no tokens are configured`, {
      hint: "Use http://127.0.0.1 or http://localhost; to use another name, configure http.tokens",
    });
  }
  if (origin !== null && origin.toLowerCase() !== `${own.protocol}//${name}`) {
    throw new ProblemError(403, "LO_HTTP_ORIGIN", `Web pages from ${origin} may not use Lightsout while no tokens are configured`, {
      hint: "Use the CLI, or configure http.tokens and send a token",
    });
  }
}
