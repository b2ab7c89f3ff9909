// `npm run generate`: rewrites the committed files that follow from the source.
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { builtinList } from "./runner/builtin-list.ts";

const snapshotTests = ["test/functions/operator/previews.test.ts", "test/adapters/dashboard/words.test.ts"];

function run(program: string, ...args: string[]): void {
  const { error, status } = spawnSync(program, args, { stdio: "inherit" });
  if (error) throw error;
  if (status !== 0) process.exit(status ?? 1);
}

// The other generators load this list, so each starts in its own process afterwards.
writeFileSync(new URL("../functions/builtin.ts", import.meta.url), builtinList());
for (const script of ["revisions", "schema", "docs"]) run("npm", "run", "--silent", script);
run("vitest", "run", ...snapshotTests, "--update");
console.log("Review the result with git diff");
