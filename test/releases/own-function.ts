import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadFunctions } from "#config/wire/functions.ts";
import type { FunctionSpec } from "#events";
import { taughtFunctions } from "#test/docs/taught-functions.ts";

/** The files end in `.txt`, so that no tool takes them for ours. */
const folderOf = (version: string): string => join(import.meta.dirname, version, "own");

/** Stores the function and the tests that the manual of the checkout in `root` teaches. */
export function writeOwnFunction(version: string, root: string): void {
  rmSync(folderOf(version), { recursive: true, force: true });
  mkdirSync(folderOf(version), { recursive: true });
  for (const [name, code] of taughtFunctions(root)) writeFileSync(join(folderOf(version), `${name}.txt`), code);
}

/** The files that a release's manual taught, by name. */
export const readOwnFunction = (version: string): Record<string, string> =>
  Object.fromEntries(
    readdirSync(folderOf(version)).map((name) => [name.replace(/\.txt$/, ""), readFileSync(join(folderOf(version), name), "utf8")]),
  );

/** Loads one of a release's functions into this process. */
export async function loadOwnFunction(version: string, id: string): Promise<FunctionSpec | undefined> {
  const folder = mkdtempSync(join(tmpdir(), "lightsout-own-"));
  try {
    writeFileSync(join(folder, `${id}.mjs`), readOwnFunction(version)[`${id}.ts`] ?? "");
    return (await loadFunctions(folder)).find((spec) => spec.id === id);
  } finally {
    rmSync(folder, { recursive: true });
  }
}
