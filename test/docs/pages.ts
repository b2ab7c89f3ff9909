import { globSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

export const root = new URL("../../", import.meta.url);
export const read = (path: string) => readFileSync(new URL(path, root), "utf8");
export const files = (...patterns: string[]) => globSync(patterns, { cwd: fileURLToPath(root) }).toSorted();

export const pages = files("*.md", "docs/**/*.md", "functions/README.md");

/** The text below a heading of any level but the title, with its subsections. Throws unless the page has that heading once. */
export function section(page: string, heading: string): string {
  const text = read(page);
  const found = [...text.matchAll(/^(#{2,}) (.+)\n/gm)].filter(([, , words]) => words === heading);
  if (found.length !== 1) throw new Error(`${page} needs one section "${heading}", but has ${found.length}`);
  const [{ 0: line, 1: level, index }] = found;
  return text.slice(index + line.length).split(new RegExp(`^#{2,${level.length}} `, "m"))[0];
}

/** The code blocks of one language in a section. */
export const codeBlocks = (page: string, heading: string, language: string): string[] =>
  [...section(page, heading).matchAll(/^```(\w*)\n(.*?)^```$/gms)].flatMap(([, named, block]) => (named === language ? block : []));

export const shellBlocks = (page: string, heading: string): string[] => codeBlocks(page, heading, "sh");
