// What `config copy` must know about a site's functions: their packages, and the variables that they read.
import { existsSync } from "node:fs";
import { cp, lstat, realpath, rm, symlink } from "node:fs/promises";
import { createRequire } from "node:module";
import { dirname, join, relative, sep } from "node:path";
import { functionFiles } from "../isolation/function-files.ts";
import { readSources } from "../isolation/function-sources.ts";
import { linkPackage } from "./init/link.ts";

export const isInside = (folder: string, path: string): boolean => path.startsWith(folder + sep);

const packageImport = /\b(?:from|import|require)\s*\(?["']((?:@[\w.-]+\/)?\w[\w.-]*)["'/]/g;
const variableRead = /\bprocess\.env(?:\??\.(\w+)|\[["'`](\w+)["'`]\])|\{([^{}]*)\}\s*=\s*process\.env\b(?![.[?])/g;

export interface FunctionNeeds {
  /** The nearest package.json, and each node_modules from which a function imports, if they are outside the functions folder. */
  readonly paths: readonly string[];
  readonly variables: readonly string[];
}

/**
 * Searches the source text, because root must not run the functions.
 * @param site the folder of the configuration. Functions outside it stay where they are, with their packages
 */
export function needsOfFunctions(folder: string | undefined, site: string): FunctionNeeds {
  if (folder === undefined || !existsSync(folder)) return { paths: [], variables: [] };
  const source = functionFiles(folder).flatMap(readSources).join("\n");
  const searched = createRequire(join(folder, "function.ts")).resolve.paths("any") ?? [];
  const packages = Array.from(source.matchAll(packageImport), ([, name = ""]) => name).filter((name) => name !== "lightsout");
  const modules = packages.flatMap((name) => searched.find((path) => existsSync(join(path, name))) ?? []);
  const variables = [...source.matchAll(variableRead)].flatMap(([, dotted, quoted, listed]) =>
    (dotted ?? quoted ?? listed ?? "").split(",").flatMap((part) => /^\s*(\w+)/.exec(part)?.[1] ?? []),
  );
  const manifests = searched.map((path) => join(dirname(path), "package.json")).filter((path) => isInside(site, path) && existsSync(path));
  const paths = isInside(site, folder) ? [...new Set(modules), ...manifests.slice(0, 1)] : [];
  return { paths: paths.filter((path) => !isInside(folder, path)), variables: [...new Set(variables)] };
}

/** The service provides `lightsout` to its functions itself. */
const installationLinks = ["node_modules/lightsout", "node_modules/.bin/lightsout", `${linkPackage}/installation`];

/** Copies a file or folder with the content of its links. Links between its packages stay links, because Node resolves imports by them. */
export async function copyTree(from: string, to: string): Promise<void> {
  const root = await realpath(from);
  const filter = async (path: string, copy: string): Promise<boolean> => {
    if (installationLinks.some((link) => path.endsWith(sep + link))) return false;
    if (!relative(dirname(from), path).split(sep).includes("node_modules") || !(await lstat(path)).isSymbolicLink()) return true;
    if (!existsSync(path)) return false;
    const target = await realpath(path);
    if (!isInside(root, target)) return true;
    await rm(copy, { recursive: true, force: true });
    await symlink(relative(dirname(copy), join(to, relative(root, target))), copy);
    return false;
  };
  await cp(from, to, { recursive: true, dereference: true, filter });
}
