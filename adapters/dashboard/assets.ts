import { createHash } from "node:crypto";
import { readdir, readFile } from "node:fs/promises";
import { createRequire, stripTypeScriptTypes } from "node:module";
import { extname, posix } from "node:path";
import { promisify } from "node:util";
import { gzip } from "node:zlib";

/** A file as it is served. */
export interface Asset {
  readonly type: string;
  readonly plain: Uint8Array<ArrayBuffer>;
  readonly packed: Uint8Array<ArrayBuffer>;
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
  return Promise.all(all.map(async ([name, place]) => [`lib/${name}.js`, await readFile(place)] as const));
}

/** Turns the imports of a module into addresses. An import map would be an inline script, which the page's policy forbids. */
const linked = (path: string, source: string): string =>
  source.replace(/\bfrom ?"([\w@./-]+)"/g, (_, name: string) =>
    name.startsWith(".") ? `from "${name.replace(/\.ts$/, ".js")}"` : `from "./${posix.relative(posix.dirname(path), `lib/${name}.js`)}"`,
  );

/** Reads and compresses all that a browser loads. */
export async function loadAssets(): Promise<Assets> {
  const sources = new Map([...(await readPage()), ...(await readLibraries())]);
  const version = createHash("sha256")
    .update(Buffer.concat([...sources.values()]))
    .digest("hex")
    .slice(0, 12);
  const text = (path: string) => String(sources.get(path));
  const modules = [...sources.keys()].filter((path) => path.endsWith(".js"));
  // Without this list, a browser would need a round trip for each level of imports.
  const preloads = modules.map((path) => `<link rel="modulepreload" href="assets/${path}">`).join("\n");
  const served = new Map<string, string | Buffer>([
    ...[...sources].filter(([path]) => !path.endsWith(".css")),
    ...modules.map((path) => [path, linked(path, text(path))] as const),
    ["style.css", text("style.css").replace(/@import "\.\/(.+)";/g, (_, path: string) => text(path))],
    ["index.html", text("index.html").replace("</head>", `${preloads}</head>`).replaceAll('"assets/', `"assets/${version}/`)],
    ["plex.woff2", await readFile(new URL(import.meta.resolve(font)))],
  ]);
  const pack = async ([path, body]: [string, string | Buffer]) =>
    [path, { type: types[extname(path)] ?? "", plain: Buffer.from(body), packed: await promisify(gzip)(body) }] as const;
  return { version, files: new Map(await Promise.all([...served].map(pack))) };
}
