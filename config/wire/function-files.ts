// How Node loads a site's functions. It caches modules by URL, so each state of the folder gets URLs of its own.
import { globSync, realpathSync, statSync } from "node:fs";
import { type ResolveHookSync, registerHooks } from "node:module";
import { basename, join } from "node:path";
import { pathToFileURL } from "node:url";
import { crc32 } from "node:zlib";

const publicModules: Readonly<Record<string, string>> = {
  lightsout: import.meta.resolve("#functions/mod.ts"),
  "lightsout/testing": import.meta.resolve("#functions/testing/mod.ts"),
};

/** The URLs of the folders that were loaded. */
const folders = new Set<string>();

/** Lets functions import `lightsout`, and passes a file's version on to the files that it imports from its folder. */
const resolve: ResolveHookSync = (specifier, context, next) => {
  const resolved = next(publicModules[specifier] ?? specifier, context);
  const [version] = /\?at=\d+$/.exec(context.parentURL ?? "") ?? [];
  const isShared = version && specifier.startsWith(".") && folders.values().some((folder) => resolved.url.startsWith(folder));
  return isShared ? { ...resolved, url: resolved.url + version } : resolved;
};

/** A number that changes when code in the folder or its subfolders is written, added or removed. */
export function folderVersion(folder: string): number {
  const files = globSync("**/*.{ts,js,mjs,json}", { cwd: folder, exclude: (path) => basename(path) === "node_modules" });
  const states = files.sort().map((file) => [file, statSync(join(folder, file), { throwIfNoEntry: false })?.mtimeMs]);
  return crc32(states.join());
}

/** Returns a function that imports files of the folder as they are now. */
export function createImporter(folder: string): (path: string) => Promise<unknown> {
  const url = `${pathToFileURL(realpathSync(folder)).href}/`;
  // Hooks are never removed, and the functions are loaded again at every reload.
  if (folders.size === 0) registerHooks({ resolve });
  folders.add(url);
  const version = folderVersion(folder);
  return (path) => import(`${pathToFileURL(path).href}?at=${version}`);
}
