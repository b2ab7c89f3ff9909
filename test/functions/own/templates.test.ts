import { execFile } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { newFunction } from "#config/commands/init/function.ts";

test.for(["canary", "rebuild"])("the template %s has under 30 lines, and passes its own tests without a warning", async (template) => {
  const folder = mkdtempSync(join(tmpdir(), "lightsout-own-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const written = await newFunction({ folder, name: "mine", template });
  for (const file of Object.values(written)) expect(readFileSync(file, "utf8").split("\n").length).toBeLessThan(30);
  const { stderr, stdout } = await promisify(execFile)(process.execPath, ["--test-reporter=tap", written.test]);
  expect(stdout).toContain("# pass 2\n# fail 0\n");
  expect(stderr).not.toContain("LightsoutWarning");
});
