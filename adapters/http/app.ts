import type { IncomingMessage } from "node:http";
import { type Context, Hono } from "hono";
import { routePath } from "hono/route";
import { type Clock, LightsoutError, type RuntimeLog, systemClock, traced } from "#events";
import { type OperatorApi, redactedFor } from "../operator/port.ts";
import type { Triggers } from "../triggers/port.ts";
import { type AccessOptions, addressOf, createAccess } from "./access.ts";
import { requireLoopback } from "./auth.ts";
import { parseBody, readJson, readText } from "./body.ts";
import { cookieOf, streamWhile } from "./browser.ts";
import { createDocument } from "./openapi/document.ts";
import { ProblemError, problemResponse, statusOf } from "./problem.ts";
import { readQuery } from "./query.ts";
import type { PageRoute, RouteRequest, RouteSpec } from "./route.ts";
import { routes } from "./routes/mod.ts";
import { createStreams } from "./stream.ts";
import { withHttpTimeout } from "./time.ts";

/** A plan may take this many times as long as another request. */
const planFactor = 7;

/** Options of the API. */
export interface AppOptions extends AccessOptions {
  readonly pages?: readonly PageRoute[];
  /** Default 256 KiB. */
  readonly bodyLimitBytes?: number;
  /** Where alerts and signed webhooks go. Default: they are refused. */
  readonly triggers?: Triggers;
  /** Makes a backup of the store. Default: backups are refused. */
  readonly backup?: RouteRequest["backup"];
  /** Default 30 000. */
  readonly requestTimeoutMs?: number;
  /** How often an idle stream sends a heartbeat. Default 15 000. */
  readonly heartbeatMs?: number;
  readonly log?: Pick<RuntimeLog, "note">;
  /** Called for every request that a token authorises, with the token's name and the client's address. */
  readonly onUse?: (token: string, from: string) => void;
  /** Default: the system clock. Clients live in real time, even if the clock of a simulated lab runs fast. */
  readonly clock?: Clock;
}

/** The API, ready to be served. */
export interface App extends Hono {
  /** Whether the API requires tokens. If not, `serveHttp` accepts only loopback addresses. */
  readonly guarded: boolean;
  /** The descriptions of all routes. */
  readonly specs: readonly RouteSpec[];
  /** Ends every open stream, so that the server can stop. */
  endStreams(): void;
}

/**
 * Creates the HTTP API on top of `operator`. Every error is `application/problem+json` with a code. No request, however malformed, causes
 * an internal error.
 */
export function createApp(operator: OperatorApi, options: AppOptions): App {
  const { clock = systemClock, log, tokens } = options;
  const allStreams = createStreams({ clock, heartbeatMs: options.heartbeatMs ?? 15_000 });
  const app = new Hono();
  let document: object | undefined;
  const views = {
    viewer: redactedFor("viewer", operator),
    operator: redactedFor("operator", operator),
    admin: redactedFor("admin", operator),
  };
  const shared = {
    triggers: options.triggers ?? {},
    backup: options.backup,
    clock,
    document: () => {
      document ??= createDocument(routes, operator);
      return document;
    },
  };

  app.use(async (c, next) => {
    if (tokens.length === 0) requireLoopback(c.req.raw);
    // The pattern of the route is logged, because a path is the caller's text.
    await traced(`api ${c.req.method}`, next(), () => `${routePath(c)} ${c.res.status}`);
    c.res.headers.set("x-content-type-options", "nosniff");
    if (!c.res.headers.has("cache-control")) c.res.headers.set("cache-control", "no-store");
  });
  const limits = { body: options.bodyLimitBytes ?? 256 * 1024, ms: options.requestTimeoutMs ?? 30_000 };
  const access = createAccess(options, clock, operator);
  for (const spec of [...routes, ...(options.pages ?? [])]) {
    app.on(spec.method, spec.path, async (c) => {
      const streams = allStreams.forRequest();
      // Authorisation comes first. The query and the body are read only after it.
      const [cookie, from] = [cookieOf(c.req.raw, operator.site), addressOf(socketOf(c))];
      const note: RouteRequest["note"] = (noted) => operator.note({ ...noted, from });
      const who = await access.admit(c.req.raw, spec, cookie, socketOf(c));
      if (tokens.length > 0 && spec.needs !== "nobody" && who.session === undefined) options.onUse?.(who.name, from);
      const query = spec.anyQuery ? {} : readQuery(spec, c.req.queries());
      const audit = (status: number) => {
        if (spec.method !== "GET" && spec.needs !== "nobody" && !spec.unlogged)
          log?.note("info", `${who.name}: ${spec.method} ${new URL(c.req.url).pathname}: ${status}`);
      };
      const handled = async () => {
        const body = spec.body && parseBody(spec.body, await readJson(c.req.raw, spec.bodyLimitBytes ?? limits.body));
        const { method, raw } = c.req;
        return spec.handle({
          ...shared,
          ...{ access, cookie, from, note, streams },
          operator: views[who.role],
          who,
          method,
          url: raw.url,
          headers: raw.headers,
          param: (name) => c.req.param(name) ?? "",
          query,
          body,
          text: () => readText(raw, limits.body),
        });
      };
      try {
        // A plan reads the BMC before each of its actions, which takes minutes if the BMC is slow.
        const limitMs = c.req.query("plan") === "true" ? planFactor * limits.ms : limits.ms;
        const reply = await withHttpTimeout(clock, limitMs, handled(), (late) => void late.body?.cancel());
        audit(reply.status);
        if (!spec.stream || who.session === undefined) return reply;
        const isValid = async () => (await access.sessions.find(cookie.secret ?? "")) !== undefined;
        return streamWhile(reply, isValid, clock, options.heartbeatMs ?? 5000);
      } catch (thrown) {
        audit(statusOf(thrown));
        // Hono passes only Error objects to onError.
        throw thrown instanceof Error ? thrown : new Error(String(thrown));
      }
    });
  }
  for (const path of new Set(routes.map((spec) => spec.path))) app.all(path, (c) => notAllowed(c, path));
  app.notFound((c) => {
    const hint = "GET /openapi.json and docs/reference/http-api.md list the paths";
    return problemResponse(new ProblemError(404, "LO_HTTP_PATH", `Unknown path: ${c.req.path}`, { hint }));
  });
  app.onError((error, c) => {
    if (statusOf(error) === 500) log?.note("error", `${c.req.method} ${c.req.path} failed: ${error.stack ?? error.message}`);
    return problemResponse(error instanceof LightsoutError ? error : undefined);
  });
  return Object.assign(app, { guarded: tokens.length > 0, specs: routes, endStreams: () => allStreams.end() });
}

/** The socket of a request, if it arrived over one. */
const socketOf = (c: Context) => ((c.env ?? {}) as { readonly incoming?: IncomingMessage }).incoming?.socket;

function notAllowed(c: Context, path: string): Response {
  const methods = routes.filter((spec) => spec.path === path).map((spec) => spec.method);
  const allow = methods.flatMap((method) => (method === "GET" ? ["GET", "HEAD"] : [method])).join(", ");
  throw new ProblemError(405, "LO_HTTP_METHOD", `${c.req.path} does not support ${c.req.method}`, {
    hint: `Use ${allow}`,
    headers: { allow },
  });
}
