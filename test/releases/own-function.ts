import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** The files end in `.txt`, so that no tool takes them for ours. */
const folderOf = (version: string): string => join(import.meta.dirname, version, "own");

/** Stores the function and the tests that the manual of the checkout in `root` teaches. */
export function writeOwnFunction(version: string, root: string): void {
  const page = readFileSync(join(root, "docs/how-to/write-a-function.md"), "utf8");
  rmSync(folderOf(version), { recursive: true, force: true });
  mkdirSync(folderOf(version), { recursive: true });
  for (const [, name, code = ""] of page.matchAll(/^```ts\n\/\/ own\/(\S+)\n(.*?)^```/gms))
    writeFileSync(join(folderOf(version), `${name}.txt`), code);
}

/** The files that a release's manual taught, by name. */
export const readOwnFunction = (version: string): Record<string, string> =>
  Object.fromEntries(
    readdirSync(folderOf(version)).map((name) => [name.replace(/\.txt$/, ""), readFileSync(join(folderOf(version), name), "utf8")]),
  );
