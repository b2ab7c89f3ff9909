import { z } from "zod";
import { systemClock } from "#events";
import { ProblemError } from "../http/problem.ts";
import { json, type PageRoute, type RouteRequest } from "../http/route.ts";
import { type Board, type Role, redactDifferences, redactedFor, type ScreenApi } from "../operator/port.ts";
import { type Asset, type Assets, assetOf, loadAssets } from "./assets.ts";
import { createFeed, type Feed } from "./feed.ts";
import type { InitialState } from "./message.ts";

const policy = [
  ...["default-src", "base-uri", "form-action", "frame-ancestors"].map((kind) => `${kind} 'none'`),
  ...["script", "style", "img", "font", "connect", "manifest"].map((kind) => `${kind}-src 'self'`),
  "require-trusted-types-for 'script'",
].join("; ");

let loaded: Promise<Assets> | undefined;

/** Loads the page's files when the first browser asks for them. */
function assets(): Promise<Assets> {
  loaded ??= loadAssets();
  loaded.catch(() => {
    loaded = undefined;
  });
  return loaded;
}

function file(asset: Asset | undefined, { headers }: RouteRequest, cache: string): Response {
  if (!asset) throw new ProblemError(404, "LO_HTTP_PATH", "This version of the dashboard has no such file", { hint: "Reload the page" });
  const useGzip = asset.gzipped.length < asset.plain.length && /\bgzip\b/.test(headers.get("accept-encoding") ?? "");
  return new Response(useGzip ? asset.gzipped : asset.plain, {
    headers: {
      ...{ "content-type": asset.type, "cache-control": cache, vary: "accept-encoding" },
      ...(useGzip && { "content-encoding": "gzip" }),
      ...(/html|svg/.test(asset.type) && { "content-security-policy": policy, "referrer-policy": "same-origin" }),
    },
  });
}

/** Returns a function that starts reading the board while a browser still loads the page. It needs no login, so it is rate-limited. */
function readingAhead(screen: ScreenApi): () => void {
  let next = 0;
  return () => {
    if (systemClock.mono() < next) return;
    next = systemClock.mono() + 5000;
    setImmediate(() => screen.board().catch(() => undefined));
  };
}

/** Returns a function that gives a role its redacted view of the dashboard's data, and its feed. */
function createViews(screen: ScreenApi): (who: { readonly role: Role }) => ScreenApi & { readonly feed: Feed } {
  const allPages = new Set<{ readonly person: string }>();
  const viewFor = (role: Role): ScreenApi & { readonly feed: Feed } => {
    // A feed recognises an unchanged board by its identity.
    const boards = new WeakMap<Board, Board>();
    const board = async (): Promise<Board> => {
      const whole = await screen.board();
      const shown = boards.get(whole) ?? redactDifferences(whole, role, screen);
      boards.set(whole, shown);
      return shown;
    };
    const view = { ...redactedFor(role, screen), board };
    return { ...view, feed: createFeed(view, systemClock, allPages) };
  };
  const viewer = viewFor("viewer");
  const operator = viewFor("operator");
  return ({ role }) => (role === "viewer" ? viewer : operator);
}

const search = z.strictObject({ q: z.string().max(200).default("") });

/** The page, and what only the page reads. Its files hold nothing about the site, so they need no login. It sends orders to `/v1`. */
export function dashboardRoutes(screen: ScreenApi): readonly PageRoute[] {
  const viewOf = createViews(screen);
  const readAhead = readingAhead(screen);
  const get = (path: string, needs: PageRoute["needs"], handle: PageRoute["handle"]) => ({ method: "GET", path, needs, handle }) as const;
  const follow = async ({ method, streams, who }: RouteRequest) => {
    if (method === "HEAD") return new Response();
    const [stream, { version }] = await Promise.all([streams.send(async (send) => viewOf(who).feed(who.name, send), who), assets()]);
    stream.headers.set("lightsout-page", version);
    return stream;
  };
  return [
    get("/", "nobody", async (request) => {
      readAhead();
      return file((await assets()).files.get("index.html"), request, "no-cache");
    }),
    get("/assets/:version/:path{.+}", "nobody", async (request) => {
      const { files, version } = await assets();
      return file(
        request.param("version") === version ? files.get(request.param("path")) : undefined,
        request,
        "max-age=31536000, immutable",
      );
    }),
    get("/screen/first", "viewer", async (request) => {
      const { name, role } = request.who;
      const first: InitialState = { me: { name, role }, board: await viewOf(request.who).board(), now: screen.now() };
      return file(await assetOf("application/json", JSON.stringify(first)), request, "no-store");
    }),
    { ...get("/screen/events", "viewer", follow), stream: true },
    get("/screen/machines/:name", "viewer", async ({ param, who }) => json(await viewOf(who).machine(param("name")))),
    get("/screen/runs/:id", "viewer", async ({ param, who }) => json(await viewOf(who).run(param("id")))),
    { ...get("/screen/runs", "viewer", async ({ query, who }) => json(await viewOf(who).findRuns(search.parse(query).q))), query: search },
  ];
}
