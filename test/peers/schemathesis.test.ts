// @module-tag peer

import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { createApp, serveHttp } from "#adapters/http/mod.ts";
import { createFakeOperator, finishedFact, parkedFact } from "#test/adapters/http/operator.ts";
import { tokens } from "#test/adapters/http/rig.ts";
import { namedPeer, peer } from "./peer.ts";

const schemathesis =
  namedPeer("SCHEMATHESIS") ?? peer("schemathesis", "PyPI: pip install schemathesis==4.32.5, and name it in SCHEMATHESIS");
const settings = new URL("schemathesis.toml", import.meta.url).pathname;

/** Runs it to its end; returns its exit code and what it said. */
function run(args: readonly string[], cwd: string): Promise<{ code: number | string; said: string }> {
  return new Promise((resolve) => {
    const options = { cwd, maxBuffer: 64 * 1024 * 1024, env: { ...process.env, PYTHONIOENCODING: "utf-8", NO_COLOR: "1" } };
    execFile(schemathesis ?? "", args, options, (error, stdout, stderr) => resolve({ code: error?.code ?? 0, said: stdout + stderr }));
  });
}

test.skipIf(!schemathesis)("Schemathesis finds only answers that the OpenAPI document has, and nothing that breaks the API", async () => {
  const folder = mkdtempSync(join(tmpdir(), "schemathesis-"));
  const operator = createFakeOperator();
  operator.begin("parked", { status: "parked" });
  operator.write("parked", parkedFact());
  operator.ask({ run: "parked" });
  operator.begin("ended", { status: "finished" });
  operator.write("ended", finishedFact());
  const served = await serveHttp(createApp(operator, { tokens }), { listen: "127.0.0.1:0" });
  const about = ["--seed", "1", "--max-examples", "3", "--phases", "examples,coverage,fuzzing", "--suppress-health-check", "all"];
  const who = ["--header", "Authorization: Bearer admin-token"];
  const ends = ["--continue-on-failure", "--warnings", "off", "--request-timeout", "20"];
  const { code, said } = await run(["--config-file", settings, "run", `${served.url}/openapi.json`, ...who, ...about, ...ends], folder);
  await served.close();
  rmSync(folder, { recursive: true, force: true });
  expect(code, said).toBe(0);
  expect(said).toMatch(/[1-9]\d\d+ generated/);
  expect(operator.accepted.length).toBeGreaterThan(10);
});
