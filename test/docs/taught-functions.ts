import { globSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";

/** The guide links to these templates instead of printing them. Early releases do not have them. */
const templates = "deploy/functions/*/{canary-rollout,canary-rollout.test,nightly-power}.ts";

/** The functions and tests that the manual of the checkout in `root` teaches, by file name. */
export function taughtFunctions(root: string): Map<string, string> {
  const read = (path: string) => readFileSync(join(root, path), "utf8");
  const printed = read("docs/how-to/write-a-function.md").matchAll(/^```ts\n\/\/ own\/(\S+)\n(.*?)^```/gms);
  const files = new Map([...printed].map(([, name = "", code = ""]) => [name, code]));
  for (const path of globSync(templates, { cwd: root })) files.set(basename(path), read(path));
  return files;
}
