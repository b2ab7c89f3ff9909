import type { Socket } from "node:net";
import { type Clock, createMemoryStore, hasRole } from "#events";
import type { OperatorApi, Role } from "../operator/port.ts";
import { askAnOperator, isProgramRoute } from "../operator/programs.ts";
import { type Caller, createAuthenticator, nobody, requireRole, type Token, unauthorized } from "./auth.ts";
import { type Cookie, requireSameOrigin } from "./browser.ts";
import { ProblemError } from "./problem.ts";
import { createSessions, type Sessions } from "./sessions.ts";

/** Who may use the API. */
export interface AccessOptions {
  /** If empty, only loopback is served: root and the user that runs Lightsout may do everything, other users of this host may only read. */
  readonly tokens: readonly Token[];
  /** Default: sessions of the tokens, in memory. */
  readonly sessions?: Sessions;
  /** Where people open the dashboard, if the server has a public name or is behind a proxy. */
  readonly url?: string | undefined;
  /** Whether root or the user that runs Lightsout has made this proof for this person. Default: never. */
  readonly isFromHost?: (person: string, proof: string) => Promise<boolean>;
}

/** What decides who may use a route. */
interface GuardedRoute {
  readonly id?: string;
  readonly method: string;
  readonly path: string;
  readonly needs: Role | "nobody";
}

/** Identifies callers. */
export interface Access extends Required<Omit<AccessOptions, "tokens">> {
  /** Identifies by the token, else by the cookie, else as a user of this host. Throws unless the caller may use the route. */
  admit(request: Request, route: GuardedRoute, cookie: Cookie, socket: Socket | undefined): Promise<Caller>;
  /** Throws unless this is a person's valid token. */
  callerOfToken(token: string): Promise<Caller>;
}

/** The client's address. Behind a proxy this is the proxy's address, because anybody can forge the headers that name the client. */
export const addressOf = (socket: Socket | undefined): string => socket?.remoteAddress?.replace(/^::ffff:/, "") ?? "unknown";

/** Creates the access checks for one configuration. */
export function createAccess(options: AccessOptions, clock: Clock, operator: Pick<OperatorApi, "note">): Access {
  const { isFromHost = async () => false, tokens, url } = options;
  const sessions = options.sessions ?? createSessions({ store: createMemoryStore({ clock }), clock, tokens, people: {} });
  const refused = (by: string, detail: string, socket: Socket | undefined) =>
    operator.note({ by, what: "refused", detail, from: addressOf(socket) });
  const authenticate = createAuthenticator(tokens, clock.now, (name, socket) => refused(name, "the token has expired", socket));

  function refuseProgram({ name }: Caller, action: string, socket?: Socket): never {
    const detail = `A program's token may not ${action}`;
    refused(name, detail, socket);
    throw new ProblemError(403, "LO_HTTP_FORBIDDEN", detail, { hint: askAnOperator });
  }

  async function bySession(secret: string, socket: Socket | undefined): Promise<Caller> {
    const who = await sessions.find(secret);
    if (who || tokens.length === 0) return who ?? authenticate(null, socket);
    throw unauthorized("This browser's session has ended", "", { hint: "Log in again: lightsout login --browser" });
  }

  return {
    ...{ sessions, url, isFromHost },
    async admit(request, route, { secret }, socket) {
      const { needs, path } = route;
      // Finding the user of a connection is slow, and the page's next request on it needs the answer.
      if (path === "/" && tokens.length === 0) void authenticate(null, socket);
      // Public files are the same for everybody, and must not wait for a store that is down.
      if (needs === "nobody" && request.method === "GET" && path !== "/healthz") return nobody;
      const authorization = request.headers.get("authorization");
      // A proxy's own login can make the browser send another scheme, such as Basic.
      const hasToken = /^bearer /i.test(authorization ?? "");
      const isBrowser = !hasToken && (secret !== undefined || (needs === "nobody" && request.headers.has("origin")));
      if (isBrowser && !["GET", "HEAD"].includes(request.method)) requireSameOrigin(request, url);
      const found = hasToken || secret === undefined ? authenticate(authorization, socket) : bySession(secret, socket);
      if (needs === "nobody") return found.catch(() => nobody);
      const who = await found;
      if (!hasRole(who.role, needs))
        refused(who.name, `${request.method} ${new URL(request.url).pathname} needs the role ${needs}`, socket);
      requireRole(who, needs, `${request.method} ${path}`);
      if (who.program && !isProgramRoute(route)) refuseProgram(who, `call ${request.method} ${path}`, socket);
      return who;
    },
    async callerOfToken(token) {
      if (tokens.length === 0)
        throw unauthorized("No tokens are configured", "", { hint: "Log in with a link: lightsout login --browser" });
      const who = await authenticate(`Bearer ${token}`);
      return who.program ? refuseProgram(who, "log a browser in") : who;
    },
  };
}
