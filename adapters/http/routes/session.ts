import { z } from "zod";
import { forEachConcurrently, harmless } from "#events";
import { component } from "../../operator/schema/component.ts";
import { timestamp } from "../../operator/schema/run.ts";
import { role } from "../../operator/schema/tokens.ts";
import { type Caller, local, nobody, unauthorized } from "../auth.ts";
import { ProblemError } from "../problem.ts";
import { json, type Route, type RouteRequest, route } from "../route.ts";
import type { Holder, NewSession, SessionRow } from "../sessions.ts";

const text = z.string().min(1).max(1000);
const caller = z.strictObject({ name: z.string(), role });
const credentials = z.union([z.strictObject({ code: text }), z.strictObject({ token: text })]);
const link = caller.extend({
  code: z.string().describe("logs one browser in, at `<url>/#login=<code>`"),
  url: z.string().optional().describe("`http.url`, if it is configured"),
  expires: timestamp,
});
const sessionRow = component<SessionRow>()(
  "Session",
  caller
    .extend({
      id: z.string(),
      is: z.enum(["session", "link"]),
      since: timestamp,
      expires: timestamp,
      client: z.string(),
      subject: z.string().exactOptional().describe("the subject of a single sign-on"),
    })
    .describe("a browser session, or an unused login link"),
);
const sessionList = z.strictObject({ sessions: z.array(sessionRow) });

/** A one-time link, as the API returns it. */
export type Link = z.output<typeof link>;

/** How browsers log in and out. No token, not even an admin's, gets a link in another name: its holder could approve their own orders. */
export const sessionRoutes: readonly Route[] = [
  route({
    id: "logIn",
    tag: "access",
    method: "POST",
    path: "/v1/session",
    needs: "nobody",
    summary: "logs a browser in with the code of a link or with a token, and sets its cookie",
    body: credentials,
    responses: { 200: caller },
    errors: ["login"],
    async handle(request) {
      return respondWithSession(request, await logIn(request), "code" in request.body ? "a link" : "a token");
    },
  }),
  route({
    id: "showSession",
    tag: "access",
    method: "GET",
    path: "/v1/session",
    needs: "viewer",
    summary: "who is logged in",
    responses: { 200: caller },
    handle: async ({ who }) => json({ name: who.name, role: who.role }),
  }),
  route({
    id: "logOut",
    tag: "access",
    method: "DELETE",
    path: "/v1/session",
    needs: "nobody",
    summary: "ends the session of this browser, if it has one",
    responses: { 200: z.strictObject({}) },
    async handle({ access: { sessions }, cookie, note }) {
      // Read again: while the store is down, the logout must fail.
      const who = cookie.secret === undefined ? undefined : await sessions.find(cookie.secret);
      if (who?.session !== undefined) {
        await sessions.revoke(who.session);
        note({ by: who.name, what: "logout", detail: `session ${who.session}` });
      }
      return Response.json({}, { headers: { "set-cookie": cookie.header() } });
    },
  }),
  route({
    id: "createLink",
    tag: "access",
    method: "POST",
    path: "/v1/links",
    needs: "viewer",
    summary: "creates a one-time link that logs a browser in with the name and role of the caller's token",
    responses: { 200: link },
    errors: ["link"],
    async handle(request) {
      const { who } = request;
      if (who.session === undefined && who.uid === undefined) return respondWithLink(request, holderOf(who), who.name);
      // With a link, a stolen session could outlive its revocation.
      request.note({ by: who.name, what: "refused", detail: "a link without a token" });
      throw new ProblemError(
        403,
        "LO_HTTP_FORBIDDEN",
        `${who.uid === undefined ? "A browser's session" : who.name} may not create login links`,
        {
          hint: "Run `lightsout login --browser` with a token, or as root or the user that runs Lightsout",
        },
      );
    },
  }),
  route({
    id: "createPersonLink",
    tag: "access",
    method: "POST",
    path: "/v1/people/:name/links",
    needs: "nobody",
    summary: "creates a one-time login link for a person; the caller must prove with a file that it is root or Lightsout's user",
    body: z.strictObject({ proof: text.describe("created by `lightsout login --browser --as`") }),
    responses: { 200: link },
    errors: ["link"],
    async handle(request) {
      const name = request.param("name");
      if (await request.access.isFromHost(name, request.body.proof)) return respondWithLink(request, { kind: "person", name }, local.name);
      if (request.who !== nobody) request.note({ by: request.who.name, what: "refused", detail: `a link for ${name}` });
      throw new ProblemError(
        403,
        "LO_HTTP_FORBIDDEN",
        "Only root and the user that runs Lightsout may create a login link for someone else",
        {
          hint: "On the Lightsout host, with the service's STATE_DIRECTORY set, run: lightsout login --browser --as <person>",
        },
      );
    },
  }),
  route({
    id: "listSessions",
    tag: "access",
    method: "GET",
    path: "/v1/sessions",
    needs: "viewer",
    summary: "the caller's sessions and unused links; an admin sees those of all users",
    responses: { 200: sessionList },
    handle: async (request) => json({ sessions: await visible(request) }),
  }),
  route({
    id: "revokeSessions",
    tag: "access",
    method: "DELETE",
    path: "/v1/sessions/:which",
    needs: "viewer",
    summary: "revokes sessions and links by id, name or subject, and returns them",
    responses: { 200: sessionList },
    async handle(request) {
      const ended = (await visible(request)).filter(({ id, name, subject }) => [id, name, subject].includes(request.param("which")));
      await forEachConcurrently(ended, 10, async ({ id, is, name }) => {
        await request.access.sessions.revoke(id);
        request.note({ by: request.who.name, what: "session-revoked", detail: `${is} ${id} of ${name}` });
      });
      return json({ sessions: ended });
    },
  }),
];

const holderOf = (who: Caller): Holder => ({ kind: who === local ? "local" : "token", name: who.name });

const visible = async ({ access, who }: RouteRequest) =>
  (await access.sessions.list()).filter(({ name }) => who.role === "admin" || name === who.name);

/** Describes a browser for the list of sessions. */
export const clientOf = ({ from, headers }: Pick<RouteRequest, "from" | "headers">): string =>
  harmless(`${from} ${headers.get("user-agent") ?? ""}`.trim().slice(0, 200));

/** Records a login, ends the browser's previous session, and sets its cookie. */
export async function respondWithSession(
  request: RouteRequest,
  { secret, who }: NewSession,
  method: string,
  maxAgeMs?: number,
): Promise<Response> {
  request.note({ by: who.name, what: "login", detail: `session ${who.session}, with ${method}` });
  if (request.who.session !== undefined) await request.access.sessions.revoke(request.who.session);
  return Response.json({ name: who.name, role: who.role }, { headers: { "set-cookie": request.cookie.header(secret, maxAgeMs) } });
}

async function logIn({ access, body, from, headers }: RouteRequest<unknown, z.output<typeof credentials>>): Promise<NewSession> {
  const client = clientOf({ from, headers });
  if ("token" in body) return access.sessions.open(holderOf(await access.callerOfToken(body.token)), client);
  const opened = await access.sessions.redeem(body.code, client);
  if (opened) return opened;
  throw unauthorized("This link has expired or was already used", "", { hint: "Create a new link: lightsout login --browser" });
}

async function respondWithLink({ access: { sessions, url }, note }: RouteRequest, holder: Holder, by: string): Promise<Response> {
  const made = await sessions.link(holder);
  note({ by, what: "link-made", detail: `for ${holder.name}` });
  return json({ name: holder.name, ...made, url });
}
