// @module-tag peer

import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { node, read, root, runIn } from "./install.ts";

const timeout = 900_000;
const home = mkdtempSync(join(tmpdir(), "lightsout-git-"));
afterAll(() => rmSync(home, { recursive: true, force: true }), timeout);
const checkout = join(home, "checkout");
const url = `git+file://${checkout}`;
const quietly = { npm_config_prefer_offline: "true", npm_config_audit: "false", npm_config_fund: "false" };

function project(name: string) {
  const folder = join(home, name);
  mkdirSync(join(folder, "node_modules"), { recursive: true });
  writeFileSync(join(folder, "package.json"), '{ "type": "module" }');
  return folder;
}

const importsBoth = `const [{ defineFunction }, { testRun }] = [await import("lightsout"), await import("lightsout/testing")];
  console.log(typeof defineFunction, typeof testRun);`;

// A repository with the files as they are now, also those that are not committed. Nothing in it is built.
beforeAll(async () => {
  await runIn(home, "git", ["init", "--quiet", checkout]);
  const identity = ["-c", "user.name=test", "-c", "user.email=test@example.org", "-c", "commit.gpgsign=false"];
  const git = (...args: string[]) => runIn(root, "git", [`--git-dir=${checkout}/.git`, ...identity, ...args]);
  await git(`--work-tree=${root}`, "add", "--all");
  await git(`--work-tree=${root}`, "commit", "--quiet", "--no-verify", "--message=now");
  await runIn(checkout, "git", ["reset", "--quiet", "--hard"]);
}, timeout);

test.runIf(process.env.GIT_INSTALL)(
  "installed from a git URL, the command plays the demo, and the modules can be imported",
  { timeout, retry: 2 },
  async () => {
    const folder = project("local");
    await runIn(folder, "npm", ["install", url], quietly);
    expect(JSON.parse((await runIn(folder, "node_modules/.bin/lightsout", ["demo", "--once", "--json"])).stdout).ok).toBe(true);
    expect((await runIn(folder, node, ["--input-type=module", "-e", importsBoth])).stdout).toBe("function function\n");
  },
);

// It takes minutes, and npm prepares the package as in the test above.
test.runIf(process.env.GLOBAL_GIT_INSTALL)("the manual's command installs it globally from a git URL", { timeout }, async () => {
  const [command] = /^npm install --global .*git\+.*$/m.exec(read("docs/getting-started/install.md"));
  const prefix = join(home, "global");
  await runIn(project("elsewhere"), "sh", ["-c", command.replace(/git\+[^\s)]+/, url)], { ...quietly, npm_config_prefix: prefix });
  expect(JSON.parse((await runIn(home, join(prefix, "bin/lightsout"), ["demo", "--once", "--json"])).stdout).ok).toBe(true);
});

test("npm's own global form, which would leave a dead link, fails with that command", async () => {
  const asNpmPrepares = { _PACOTE_NO_PREPARE_: url, npm_config_global: "true" };
  await expect(runIn(checkout, node, ["config/prepare.js"], asNpmPrepares)).rejects.toThrow(
    `Run: npm install --global "./$(npm pack --silent '${url}')"`,
  );
});

test("a link to a checkout that was never built gives its sources, with their types", { timeout }, async () => {
  const folder = project("linked");
  symlinkSync(join(root, "node_modules"), join(checkout, "node_modules"));
  symlinkSync(checkout, join(folder, "node_modules/lightsout"));
  expect((await runIn(folder, node, ["--input-type=module", "-e", importsBoth])).stdout).toBe("function function\n");
  writeFileSync(join(folder, "own.ts"), 'import "lightsout";\nimport "lightsout/testing";\n');
  const { stdout } = await runIn(folder, `${root}node_modules/.bin/tsc`, ["--listFilesOnly", "--module", "nodenext", "own.ts"]);
  for (const file of ["functions/mod.ts", "functions/testing/mod.ts"]) expect(stdout).toContain(`checkout/${file}\n`);
});
