import { execFile } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";

const fromRoot = (path: string) => join(import.meta.dirname, "..", path);

const flakyTests = `
  import { expect, test } from "vitest";
  const failsOnce = (attempts = 0) => () => expect(++attempts).toBe(2);
  test("ours", failsOnce());
  test("with a peer", { tags: "peer" }, failsOnce());
`;

test("only a test with a third-party program is retried, and the last lines count it", async () => {
  const folder = mkdtempSync(join(tmpdir(), "lightsout-retries-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  symlinkSync(fromRoot("node_modules"), join(folder, "node_modules"));
  mkdirSync(join(folder, "test"));
  writeFileSync(join(folder, "test/flaky.test.ts"), flakyTests);
  const args = [
    "run",
    "--root",
    folder,
    "--config",
    fromRoot("vitest.config.ts"),
    "--no-cache",
    "--reporter=dot",
    `--reporter=${fromRoot("test/retries.ts")}`,
  ];
  const env = { PEERS_REQUIRED: "1", NO_COLOR: "1" };
  const output = await new Promise((resolve) =>
    execFile(process.execPath, [fromRoot("node_modules/vitest/vitest.mjs"), ...args], { env }, (_, stdout) => resolve(stdout)),
  );
  expect(output).toContain("1 failed | 1 passed");
  expect(output).toMatch(/^retried: test\/flaky.test.ts > with a peer: expected 1 to be 2.*\n1 retry\n$/m);
});
