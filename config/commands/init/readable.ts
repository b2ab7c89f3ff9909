import { chmodSync, existsSync, mkdirSync, statSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";

// Lightsout runs with umask 077, which would hide a site's functions from the service's user. What exists already keeps its mode.

/** Creates a folder and its missing parents, so that every user can read them. */
export function makeReadableFolder(folder: string): void {
  if (statSync(folder, { throwIfNoEntry: false })?.isDirectory()) return;
  makeReadableFolder(dirname(folder));
  mkdirSync(folder, { recursive: true });
  chmodSync(folder, 0o755);
}

/** Writes a file without secrets. Every user can read it if it is new. */
export function writeReadableFile(file: string, text: string, flag: "w" | "wx" = "w"): void {
  const isNew = !existsSync(file);
  writeFileSync(file, text, { flag });
  if (isNew) chmodSync(file, 0o644);
}
