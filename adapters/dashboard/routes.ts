import { z } from "zod";
import { systemClock } from "#events";
import { ProblemError } from "../http/problem.ts";
import { type Ask, answer, type PageRoute } from "../http/route.ts";
import type { ScreenApi } from "../operator/port.ts";
import type { Asset, Assets } from "./assets.ts";
import { createFeed } from "./feed.ts";

const policy = [
  ...["default-src", "base-uri", "form-action", "frame-ancestors"].map((kind) => `${kind} 'none'`),
  ...["script", "style", "img", "font", "connect", "manifest"].map((kind) => `${kind}-src 'self'`),
  "require-trusted-types-for 'script'",
].join("; ");

let loaded: Promise<Assets> | undefined;

/** Loads the page's files when the first browser asks for them. */
function assets(): Promise<Assets> {
  loaded ??= import("./assets.ts").then(({ loadAssets }) => loadAssets());
  loaded.catch(() => {
    loaded = undefined;
  });
  return loaded;
}

function file(asset: Asset | undefined, { headers }: Ask, cache: string): Response {
  if (!asset) throw new ProblemError(404, "LO_HTTP_PATH", "This version of the dashboard has no such file", { hint: "Reload the page" });
  const packs = asset.packed.length < asset.plain.length && /\bgzip\b/.test(headers.get("accept-encoding") ?? "");
  return new Response(packs ? asset.packed : asset.plain, {
    headers: {
      ...{ "content-type": asset.type, "cache-control": cache, vary: "accept-encoding" },
      ...(packs && { "content-encoding": "gzip" }),
      ...(/html|svg/.test(asset.type) && { "content-security-policy": policy, "referrer-policy": "same-origin" }),
    },
  });
}

const search = z.strictObject({ q: z.string().max(200).default("") });

/** The page, and what only the page reads. Its files hold nothing about the site, so they need no login. It sends orders to `/v1`. */
export function dashboardRoutes(screen: ScreenApi): readonly PageRoute[] {
  const feed = createFeed(screen, systemClock);
  const get = (path: string, needs: PageRoute["needs"], handle: PageRoute["handle"]) => ({ method: "GET", path, needs, handle }) as const;
  const follow = async ({ method, streams, who }: Ask) => {
    if (method === "HEAD") return new Response();
    // The stream opens before anything is awaited, so that a reload cannot miss it.
    const [stream, { version }] = await Promise.all([streams.send(async (send) => feed(who.name, send), who), assets()]);
    stream.headers.set("lightsout-page", version);
    return stream;
  };
  return [
    get("/", "nobody", async (ask) => file((await assets()).files.get("index.html"), ask, "no-cache")),
    get("/assets/:version/:path{.+}", "nobody", async (ask) => {
      const { files, version } = await assets();
      return file(ask.param("version") === version ? files.get(ask.param("path")) : undefined, ask, "max-age=31536000, immutable");
    }),
    { ...get("/screen/events", "viewer", follow), stream: true },
    get("/screen/machines/:name", "viewer", async ({ param }) => answer(await screen.machine(param("name")))),
    get("/screen/runs/:id", "viewer", async ({ param }) => answer(await screen.run(param("id")))),
    { ...get("/screen/runs", "viewer", async ({ query }) => answer(await screen.findRuns(search.parse(query).q))), query: search },
  ];
}
