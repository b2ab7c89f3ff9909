import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

const introduction = `The JavaScript in this folder contains code from the packages below. Each is followed by its licence and notices.
The text of the Apache License 2.0 is in the file LICENSE of this package.`;

const read = (file: string): string => readFileSync(file, "utf8").trim();

/** The comment with which a file starts, if it names a copyright. */
function copyrightHeader(file: string): string[] {
  const [header = ""] = /^(?:(?:\/\/.*\n)+|\/\*[\s\S]*?\*\/)/.exec(read(file)) ?? [];
  return /copyright/i.test(header) ? [header.trim()] : [];
}

function describePackage(folder: string, files: readonly string[]): string {
  const { license, name, version } = JSON.parse(read(join(folder, "package.json"))) as Readonly<Record<string, string | undefined>>;
  const licenceFiles = readdirSync(folder).filter((file) => /^(licen[cs]e|notice|copying)/i.test(file));
  // Some packages state their licence only at the top of each file.
  const texts = new Set([...licenceFiles.toSorted().map((file) => read(join(folder, file))), ...files.toSorted().flatMap(copyrightHeader)]);
  if (texts.size === 0)
    throw new Error(`${name} ${version} is bundled, but ${folder} has no licence text. Leave it out in config/bundle.ts`);
  return [`${name} ${version}${license ? ` (${license})` : ""}`, ...texts].join("\n\n");
}

/** The name, version and licence texts of each package to which one of these files belongs. */
export function licencesOf(files: readonly string[]): string {
  const packages = Map.groupBy(files, (file) => /^.*\/node_modules\/(@[^/]+\/)?[^/]+/.exec(file)?.[0] ?? file);
  const sections = Array.from(packages, ([folder, own]) => describePackage(folder, own));
  return `${[introduction, ...sections.toSorted()].join(`\n\n${"-".repeat(80)}\n`)}\n`;
}
