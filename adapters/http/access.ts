import type { Socket } from "node:net";
import { type Clock, createMemoryStore } from "#events";
import { createAuthenticator, nobody, type Token, unauthorized, type Who } from "./auth.ts";
import { type Cookie, demandOwnPage } from "./browser.ts";
import type { Role } from "../operator/port.ts";
import { createSessions, type Sessions } from "./sessions.ts";

/** Who may use the API. */
export interface AccessOptions {
  /** If empty, only loopback is served: root and the user that runs Lightsout may do everything, other users of this host may only read. */
  readonly tokens: readonly Token[];
  /** Default: sessions of the tokens, in memory. */
  readonly sessions?: Sessions;
  /** Where people open the dashboard, if a proxy or a name stands in front of the server. */
  readonly url?: string | undefined;
  /** Whether root or the user that runs Lightsout has made this proof for this person. Default: never. */
  readonly isFromHost?: (person: string, proof: string) => boolean;
}

/** Identifies callers. */
export interface Access extends Required<Omit<AccessOptions, "tokens">> {
  /** By the token, else by the cookie, else as a user of this host. Throws for an unknown caller, unless the route needs `nobody`. */
  identify(request: Request, needs: Role | "nobody", cookie: Cookie, socket: Socket | undefined): Promise<Who>;
  /** Throws unless this is a valid token. */
  whoHasToken(token: string): Promise<Who>;
}

/** Creates the access of one configuration. */
export function createAccess(options: AccessOptions, clock: Clock): Access {
  const { isFromHost = () => false, tokens, url } = options;
  const sessions = options.sessions ?? createSessions({ store: createMemoryStore({ clock }), clock, tokens, people: {} });
  const whoIs = createAuthenticator(tokens, clock.now);

  async function bySession(secret: string, socket: Socket | undefined): Promise<Who> {
    const who = await sessions.find(secret);
    if (who || tokens.length === 0) return who ?? whoIs(null, socket);
    throw unauthorized("This browser's session has ended", "", { hint: "Log in again: lightsout login --browser" });
  }

  return {
    ...{ sessions, url, isFromHost },
    async identify(request, needs, { secret }, socket) {
      const authorization = request.headers.get("authorization");
      // A proxy's own login can make the browser send another scheme, such as Basic.
      const hasToken = /^bearer /i.test(authorization ?? "");
      const isBrowser = !hasToken && (secret !== undefined || (needs === "nobody" && request.headers.has("origin")));
      if (isBrowser && !["GET", "HEAD"].includes(request.method)) demandOwnPage(request, url);
      const who = hasToken || secret === undefined ? whoIs(authorization, socket) : bySession(secret, socket);
      return needs === "nobody" ? who.catch(() => nobody) : who;
    },
    async whoHasToken(token) {
      if (tokens.length > 0) return whoIs(`Bearer ${token}`);
      throw unauthorized("No tokens are configured", "", { hint: "Log in with a link: lightsout login --browser" });
    },
  };
}
