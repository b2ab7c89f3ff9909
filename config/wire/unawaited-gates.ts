import { statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { readBytesSync } from "#adapters/files/read.ts";
import { leavesGateUnawaited } from "#events";

const relativeImport = /\b(?:from|import)\s*\(?["'](\.{1,2}\/[^"']+)["']/g;

/** Whether a function's file, or one that it imports by a relative path, calls a gate without waiting for it. */
export function hasUnawaitedGate(path: string): boolean {
  const files = new Set([resolve(path)]);
  for (const file of files) {
    if (!statSync(file, { throwIfNoEntry: false })?.isFile()) continue;
    const source = readBytesSync(file, "code").toString();
    if (leavesGateUnawaited(source)) return true;
    for (const [, imported = ""] of source.matchAll(relativeImport)) files.add(resolve(dirname(file), imported));
  }
  return false;
}
