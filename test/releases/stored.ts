import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Part } from "./shape.ts";
import type { PartName } from "./surface.ts";

/** The checkout. */
export const root = join(import.meta.dirname, "../..");

const fileOf = (version: string, part: PartName): string => join(import.meta.dirname, version, "surface", `${part}.json`);

export const compareVersions = (one: string, other: string): number => one.localeCompare(other, "en", { numeric: true });

/** The versions whose surface is stored, the oldest first. */
export const storedVersions = (): string[] =>
  readdirSync(import.meta.dirname)
    .filter((name) => existsSync(join(import.meta.dirname, name, "surface")))
    .sort(compareVersions);

/** `undefined` if the release had no such part. */
export function readPart(version: string, part: PartName): Part | undefined {
  const file = fileOf(version, part);
  return existsSync(file) ? (JSON.parse(readFileSync(file, "utf8")) as Part) : undefined;
}

/** Writes one line for each name, so that the file is small and can be searched. */
export function writePart(version: string, part: PartName, description: Part): void {
  const sections = Object.entries(description).map(([section, named]) => {
    const lines = Object.entries(named).map(([name, shape]) => `\n${JSON.stringify(name)}:${JSON.stringify(shape)}`);
    return `"${section}":{${lines.join(",")}\n}`;
  });
  mkdirSync(join(fileOf(version, part), ".."), { recursive: true });
  writeFileSync(fileOf(version, part), `{${sections.join(",\n")}}\n`);
}
