import { spawn } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";

const main = new URL("../../config/main.ts", import.meta.url).pathname;

/** Serves a file with two unreachable machines until the output contains `until`. Returns all output after the server has ended. */
async function served(more: string, until: RegExp, flags: string[] = []): Promise<{ said: string; code: number | null }> {
  const folder = mkdtempSync(join(tmpdir(), "lightsout-serve-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const machines = "machines: [{ name: desk-01, serial: CZC8257XNL }, { name: desk-02, serial: CZC8257XNM }]";
  writeFileSync(join(folder, "lightsout.yaml"), `site: home\nstore: { embedded: { path: ./l.db } }\n${more}\n${machines}\n`);
  const child = spawn(process.execPath, [...flags, main, "serve"], {
    cwd: folder,
    env: { ...process.env, LIGHTSOUT_LISTEN: "127.0.0.1:0" },
  });
  onTestFinished(() => void child.kill("SIGKILL"));
  let said = "";
  const ended = new Promise<number | null>((resolve) => child.once("exit", resolve));
  const met = new Promise<void>((resolve) => {
    const hear = (chunk: Buffer) => {
      said += chunk.toString("utf8");
      if (until.test(said)) resolve();
    };
    child.stdout.on("data", hear);
    child.stderr.on("data", hear);
  });
  await Promise.race([met, ended]);
  child.kill("SIGTERM");
  return { code: await ended, said };
}

test("while trust is observe, the rack is shown at the start, with the next steps", async () => {
  const { code, said } = await served("", /lightsout drill <machine>/);
  expect(said).toMatch(/desk-01 +no Node +none +no BMC +\? 0\/3 +✘ +never +observe/);
  expect(said).toContain("desk-01, desk-02: everything refused (bmc): it has no BMC");
  for (const command of ["doctor", "identify <machine>", "why <machine>", "trust pool <pool> ask"])
    expect(said).toContain(`lightsout ${command}`);
  expect(code).toBe(0);
});

test("with more trust, the next steps are not shown", async () => {
  const { code, said } = await served("trust: ask", /ask: desk-01, desk-02/);
  expect(said).not.toContain("Next steps");
  expect(code).toBe(0);
});

test("the start shows the trust in force, and the process ends although a socket opens during the stop", async () => {
  const opens = 'process.once("SIGTERM", () => process.getBuiltinModule("net").createServer().listen(0, "127.0.0.1"))';
  const { code, said } = await served("trust: auto", /^auto\b/m, ["--import", `data:text/javascript,${opens}`]);
  expect(said).toMatch(/^ask: desk-01, desk-02 .*^auto is set for desk-01, desk-02, but is treated as ask/ms);
  expect(said).not.toContain("acts automatically");
  expect([code, said]).toEqual([0, expect.stringContaining("still open")]);
});
