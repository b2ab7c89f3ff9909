import { randomBytes } from "node:crypto";
import { z } from "zod";
import { type Clock, cut, harmless, minuteMs } from "#events";
import { cookieOf } from "../browser.ts";
import { ProblemError } from "../problem.ts";
import { json, type PageRoute, type RouteRequest } from "../route.ts";
import { clientOf, respondWithSession } from "../routes/session.ts";
import { lifetimeMs } from "../sessions.ts";
import type { Identity } from "./identity.ts";
import type { Attempt, Provider } from "./provider.ts";
import { callbackPath, redirectUriOf, type SignOnSettings } from "./settings.ts";

const attemptMs = 10 * minuteMs;
/** Anybody may start a login, so discovery is shared for this long. A longer time would send people to a provider that is down. */
const discoveryMs = 5000;
/** Ends the secret of a login that is repeated without the scope `groups`, so that it is repeated only once. */
const secondAttempt = ".2";

const returned = z.strictObject({ query: z.string().max(16_384) });

interface SignOnOptions {
  readonly signOn?: SignOnSettings | undefined;
  /** `http.url`. */
  readonly url?: string | undefined;
}

/**
 * The routes of single sign-on. The provider's redirect comes from another site, and so has no cookies. The callback therefore only passes
 * its query to the page, which finishes the login with a same-origin request. No request can name an address to return to.
 */
export function signOnRoutes({ signOn, url }: SignOnOptions, clock: Clock): readonly PageRoute[] {
  const offer: PageRoute = { method: "GET", path: "/sign-on", needs: "nobody", handle: async () => json(signOn ? { url } : {}) };
  if (!signOn || url === undefined) return [offer];
  const redirectUri = redirectUriOf(url);
  const provider = shareDiscovery(signOn, clock);

  const attemptOf = (secret: string): Attempt => ({ secret, redirectUri, withoutGroups: secret.endsWith(secondAttempt) });

  async function start(request: RouteRequest, suffix = ""): Promise<Response> {
    const secret = randomBytes(32).toString("base64url") + suffix;
    const target = await (await provider()).authorizationUrl(attemptOf(secret));
    const cookie = cookieOf(request, request.operator.site, "sign-on");
    return Response.json({ url: target }, { headers: { "set-cookie": cookie.header(secret, attemptMs) } });
  }

  async function callback(request: RouteRequest): Promise<Response> {
    return new Response(null, { status: 303, headers: { location: `${url}/#sign-on=${new URL(request.url).searchParams}` } });
  }

  async function finish(request: RouteRequest): Promise<Response> {
    const cookie = cookieOf(request, request.operator.site, "sign-on");
    if (cookie.secret === undefined)
      throw new ProblemError(400, "LO_SIGN_ON", "This login took over ten minutes, or was started in another browser", {
        hint: "Try again",
      });
    const identity = await (await provider()).identify(attemptOf(cookie.secret), returned.parse(request.body).query);
    if (!identity) return start(request, secondAttempt);
    const session = (await request.access.sessions.signOn(identity, clientOf(request))) ?? refuse(request, identity);
    const reply = await respondWithSession(request, session, `single sign-on, subject ${harmless(identity.subject)}`, lifetimeMs.signOn);
    reply.headers.append("set-cookie", cookie.header());
    return reply;
  }

  return [
    offer,
    { method: "POST", path: "/sign-on/start", needs: "nobody", handle: (request) => start(request) },
    { method: "GET", path: callbackPath, needs: "nobody", anyQuery: true, handle: callback },
    { method: "POST", path: "/sign-on/finish", needs: "nobody", body: returned, handle: finish },
  ];
}

function shareDiscovery(settings: SignOnSettings, clock: Clock): () => Promise<Provider> {
  let last: { readonly at: number; readonly provider: Promise<Provider> } | undefined;
  return () => {
    if (!last || clock.mono() - last.at >= discoveryMs)
      last = { at: clock.mono(), provider: import("./provider.ts").then(({ discover }) => discover(settings)) };
    return last.provider;
  };
}

function refuse({ note }: RouteRequest, { groups, subject }: Identity): never {
  const sent = groups.length === 0 ? "no groups" : `these groups: ${cut(harmless(groups.join(", ")), 500)}`;
  note({ by: "nobody", what: "refused", detail: `single sign-on of subject ${harmless(subject)}, with ${sent}` });
  throw new ProblemError(403, "LO_HTTP_FORBIDDEN", `You have no role in Lightsout. The provider sent ${sent}`, {
    hint: `Ask an admin to check ${groups.length === 0 ? "the provider's groups claim" : "http.signOn.roles"}`,
  });
}
