import { globSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

export const root = new URL("../../", import.meta.url);
export const read = (path: string) => readFileSync(new URL(path, root), "utf8");
export const files = (...patterns: string[]) => globSync(patterns, { cwd: fileURLToPath(root) }).toSorted();

export const pages = files("*.md", "docs/**/*.md", "functions/README.md");

/** The shell blocks below one `##` heading of a page. */
export function shellBlocks(page: string, heading: string): string[] {
  const section = read(page)
    .split(/^## /m)
    .find((one) => one.startsWith(`${heading}\n`));
  if (section === undefined) throw new Error(`${page} has no section "${heading}"`);
  return [...section.matchAll(/^```sh\n(.*?)^```$/gms)].map(([, block = ""]) => block);
}
