// How Node loads a site's functions. It caches modules and their errors by URL, so each try gets URLs of its own.
import { globSync, readdirSync, realpathSync, statSync } from "node:fs";
import { type ResolveHookSync, registerHooks } from "node:module";
import { basename, join } from "node:path";
import { pathToFileURL } from "node:url";
import { crc32 } from "node:zlib";
import { type EventDefinition, type FunctionSpec, LightsoutError, leavesGateUnawaited } from "#events";
import { definedEvents } from "#events/catalogue/define-event.ts";
import { withImpliedPorts } from "#functions/deprecated.ts";
import { withEventWarnings } from "#functions/shared/define/warnings/declarations.ts";
import { mistakeIn, notLoaded } from "./function-mistakes.ts";
import { digestOf, readSources } from "./function-sources.ts";

const publicModules: Readonly<Record<string, string>> = {
  lightsout: import.meta.resolve("#functions/mod.ts"),
  "lightsout/testing": import.meta.resolve("#functions/testing/mod.ts"),
};

/** The URLs of the folders that were loaded. */
const folders = new Set<string>();

/** Lets functions import `lightsout`, and passes a file's try on to the files that it imports from its folder. */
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

/** The files whose default exports are functions: every `.ts`, `.js` or `.mjs` file of the folder except tests. */
export const functionFiles = (folder: string): string[] =>
  readdirSync(folder)
    .filter((name) => /\.(ts|js|mjs)$/.test(name) && !/\.(test|d)\.\w+$/.test(name))
    .sort()
    .map((name) => join(folder, name));

/** Returns a file's default export, and the events that were defined while it was imported. */
async function importFunction(
  path: string,
  tries: number,
): Promise<{ given: Partial<FunctionSpec> | undefined; events: EventDefinition[] }> {
  const events: EventDefinition[] = [];
  const collect = (event: unknown): void => void events.push(event as EventDefinition);
  definedEvents.subscribe(collect);
  try {
    const exports = (await import(`${pathToFileURL(path).href}?at=${tries}`)) as { default?: Partial<FunctionSpec> };
    return { given: exports.default, events };
  } catch (error) {
    throw notLoaded(path, error);
  } finally {
    definedEvents.unsubscribe(collect);
  }
}

/** Returns a function that imports a file of the folder, and checks it against those before it. That function throws `LO_FUNCTION`. */
export function createFunctionLoader(folder: string): (path: string) => Promise<FunctionSpec> {
  const url = `${pathToFileURL(realpathSync(folder)).href}/`;
  // Hooks are never removed.
  if (folders.size === 0) registerHooks({ resolve });
  folders.add(url);
  const tries = new Map<string, number>();
  const loaded: FunctionSpec[] = [];
  return async (path) => {
    const earlier = tries.get(path) ?? 0;
    tries.set(path, earlier + 1);
    const { events, given } = await importFunction(path, earlier);
    // A later try has its own copy of the shared files, and so of their events.
    const [why, hint = ""] = mistakeIn(given, earlier > 0 ? [] : loaded) ?? [];
    if (why) throw new LightsoutError("LO_FUNCTION", `${path}: ${why}`, { hint });
    const gatesEarly = !given?.apiVersion && readSources(path).some(leavesGateUnawaited);
    const declared = withEventWarnings(withImpliedPorts(given as FunctionSpec), events);
    const spec = { ...declared, file: path, digest: digestOf(path), ...(gatesEarly && { gatesEarly }) };
    loaded.push(spec);
    return spec;
  };
}
