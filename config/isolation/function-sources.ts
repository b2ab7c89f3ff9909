import { statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { readBytesSync } from "#adapters/files/read.ts";
import { stableId } from "#events";

const relativeImport = /\b(?:from|import)\s*\(?["'](\.{1,2}\/[^"']+)["']/g;

/** The text of a function's file, and of those that it imports by a relative path. */
export function readSources(path: string): string[] {
  const sources: string[] = [];
  const files = new Set([resolve(path)]);
  for (const file of files) {
    if (!statSync(file, { throwIfNoEntry: false })?.isFile()) continue;
    const source = readBytesSync(file, "code").toString();
    sources.push(source);
    for (const [, imported = ""] of source.matchAll(relativeImport)) files.add(resolve(dirname(file), imported));
  }
  return sources;
}

export const digestOf = (path: string): string => stableId(...readSources(path));
