import { createHash } from "node:crypto";
import { readdir, readFile } from "node:fs/promises";
import { createRequire, stripTypeScriptTypes } from "node:module";
import { extname } from "node:path";
import { promisify } from "node:util";
import { gzip } from "node:zlib";
import { joinModules } from "./join.ts";

/** A file as it is served. */
export interface Asset {
  readonly type: string;
  readonly plain: Uint8Array<ArrayBuffer>;
  readonly gzipped: Uint8Array<ArrayBuffer>;
}

/** The files of the page by their path. `version` is a digest of all, and part of their addresses, so browsers may keep them for ever. */
export interface Assets {
  readonly version: string;
  readonly files: ReadonlyMap<string, Asset>;
}

const types: Readonly<Record<string, string>> = {
  ".html": "text/html; charset=utf-8",
  ".js": "text/javascript; charset=utf-8",
  ".css": "text/css; charset=utf-8",
  ".webmanifest": "application/manifest+json",
  ".svg": "image/svg+xml",
  ".png": "image/png",
  ".woff2": "font/woff2",
};

const font = "@fontsource-variable/ibm-plex-sans/files/ibm-plex-sans-latin-wght-normal.woff2";

/** The page's own files by their path, with TypeScript as JavaScript. The package holds the result, so it needs no compiler. */
export async function readPage(): Promise<Map<string, Buffer>> {
  const folder = new URL("page/", import.meta.url);
  const names = (await readdir(folder, { recursive: true })).filter((name) => name.endsWith(".ts") || extname(name) in types);
  const read = async (name: string) => {
    const bytes = await readFile(new URL(name, folder));
    return [name.replace(/\.ts$/, ".js"), name.endsWith(".ts") ? Buffer.from(withoutTypes(String(bytes))) : bytes] as const;
  };
  return new Map(await Promise.all(names.toSorted().map(read)));
}

/** Node runs the whole checkout in this way without a warning, but warns when a program asks for it. */
function withoutTypes(source: string): string {
  const { emitWarning } = process;
  process.emitWarning = () => undefined;
  try {
    return stripTypeScriptTypes(source);
  } finally {
    process.emitWarning = emitWarning;
  }
}

async function readLibraries(): Promise<(readonly [string, Buffer])[]> {
  const places = ["preact", "preact/hooks", "htm", "@preact/signals"].map((name) => [name, new URL(import.meta.resolve(name))] as const);
  // This one is a dependency of signals, so it is looked up from there.
  const core = createRequire(import.meta.resolve("@preact/signals"))
    .resolve("@preact/signals-core")
    .replace(/\.js$/, ".mjs");
  const all = [...places, ["@preact/signals-core", core] as const];
  return Promise.all(all.map(async ([name, place]) => [name, await readFile(place)] as const));
}

/** Compresses a body. */
export async function assetOf(type: string, body: string | Buffer): Promise<Asset> {
  const plain = Buffer.from(body);
  return { type, plain, gzipped: type.startsWith("font/") ? plain : await promisify(gzip)(plain, { level: 4, chunkSize: 65_536 }) };
}

/** Reads and compresses all that a browser loads. */
export async function loadAssets(): Promise<Assets> {
  const [page, libraries] = await Promise.all([readPage(), readLibraries()]);
  const sources = new Map([...page, ...libraries]);
  const text = (path: string) => {
    if (!sources.has(path)) throw new Error(`The dashboard imports ${path}, which is neither in page/ nor one of its libraries`);
    return String(sources.get(path));
  };
  const script = joinModules("main.js", text);
  const version = createHash("sha256")
    .update(script)
    .update(Buffer.concat([...page.values()]))
    .digest("hex")
    .slice(0, 12);
  const served = new Map<string, string | Buffer>([
    ...[...page].filter(([path]) => !/\.(css|js)$/.test(path)),
    ["main.js", script],
    ["style.css", text("style.css").replace(/@import "\.\/(.+)";/g, (_, path: string) => text(path))],
    ["index.html", text("index.html").replaceAll('"assets/', `"assets/${version}/`)],
    ["plex.woff2", await readFile(new URL(import.meta.resolve(font)))],
  ]);
  const pack = async ([path, body]: [string, string | Buffer]) => [path, await assetOf(types[extname(path)] ?? "", body)] as const;
  return { version, files: new Map(await Promise.all([...served].map(pack))) };
}
