import fs, { rmSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import { describe, expect, test, vi } from "vitest";
import { startPhone, topic } from "#config/commands/demo/people.ts";
import { withSiteFunctions } from "#config/isolation/loader.ts";
import { backInService, recovered } from "#test/e2e/lab.ts";
import { createServed } from "#test/e2e/served.ts";
import { memoryFolder } from "#test/memory-folder.ts";
import { own, startSite } from "./rig.ts";

const exits = "process.exit(9);";
const hangs = "Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 120_000);";
const isNewer = `const fs = require("node:fs"), open = fs.openSync;
  fs.writeFileSync(__dirname + "/newer.json", '{"version":"99.0.0"}');
  fs.openSync = (file, ...rest) => open(String(file).endsWith("package.json") ? __dirname + "/newer.json" : file, ...rest);
  require("node:module").syncBuiltinESMExports();`;
const waits = own(
  "waits",
  'await step.waitFor("go", defineMachineEvent("pid"), { within: "3d", where: ({ reason }) => reason === "go" });',
);
const holds = own("holds", 'await step.sleep("pause", "1h");', 'acts: ["cordon"]');
const files = { "holds.ts": holds, "waits.ts": waits, "pid.ts": own("pid", "return String(process.pid);", 'timeout: "2m"') };

/** Returns an environment, and a function that sets the code that each later child with that environment runs first. */
function createPreload({ onTestFinished }, first) {
  const folder = memoryFolder("lightsout-preload-");
  const file = join(folder, "preload.cjs");
  const set = (code) => writeFileSync(file, `if (process.argv[1]?.endsWith("child.ts")) { ${code} }`);
  set(first);
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return { env: { NODE_OPTIONS: `--require "${file}"` }, preload: set };
}

/** Like `createPreload`, for the children of this process. */
function preloadChildren(context, first = "") {
  const { env, preload } = createPreload(context, first);
  vi.stubEnv("NODE_OPTIONS", env.NODE_OPTIONS);
  context.onTestFinished(() => void vi.unstubAllEnvs());
  return preload;
}

/** Does for this process what `isNewer` does for a child. Returns a function that undoes it. */
function replaceManifest({ onTestFinished }, folder) {
  const newer = join(folder, "manifest");
  writeFileSync(newer, '{"version":"99.0.0"}');
  const { openSync } = fs;
  const use = (open) => {
    fs.openSync = open;
    syncBuiltinESMExports();
  };
  use((file, ...rest) => openSync(String(file).endsWith("package.json") ? newer : file, ...rest));
  onTestFinished(() => use(openSync));
  return () => use(openSync);
}

async function startWithPhone(context) {
  const { lab, ntfy } = await startPhone();
  context.onTestFinished(ntfy.close);
  const site = await startSite(context, files, lab.more, lab.env);
  const { scene } = site;
  const notified = (text) => scene.until(text, () => ntfy.history(topic).some(({ message }) => message.includes(text)));
  const waiting = (run, text) =>
    scene.until(`a wait for ${text}`, async () => {
      const summary = await scene.lightsout.worker.runs.get(run);
      return summary?.status === "waiting" && summary.reason.includes(text);
    });
  const open = await site.send("waits");
  await waiting(open, "go");
  return { ...site, notified, waiting, open };
}

// These tests share the environment of this process, so they take turns. The test of `serve` waits beside them.
describe.concurrent("in this process", () => {
  test("if no child starts, machines are recovered, one problem is sent, and runs wait beyond their timeout", {
    concurrent: false,
  }, async (context) => {
    const preload = preloadChildren(context);
    const { scene, ...site } = await startWithPhone(context);
    const holder = await site.send("holds");
    await site.waiting(holder, "pause");
    await scene.restart(async () => preload(exits));
    const queued = await site.send("pid", { machine: "gpu", reason: "go" });
    const cancelled = await site.send("pid", { machine: "other-1" });
    for (const run of [site.open, holder, queued, cancelled]) await site.waiting(run, "exited with code 9");
    const pastTimeout = scene.sleep(130_000);
    await scene.call("POST", `/v1/runs/${cancelled}/cancel`, {});
    expect(await site.ended(cancelled)).toMatch(/^cancelled/);
    await scene.sleep(28_000);
    scene.host("gpu").faults.hang = true;
    expect(await recovered(scene, "gpu")).toEqual(backInService);
    await site.notified("The process for functions does not start");
    const { attention } = await scene.call("GET", "/v1/attention");
    expect(attention.filter(({ kind }) => /function|stranded/.test(kind))).toMatchObject([
      { kind: "function-process", severity: "normal" },
    ]);
    await expect(withSiteFunctions(scene.config, String)).rejects.toThrow("exited with code 9");
    expect(await scene.reload(() => ({ timezone: "Europe/Berlin" }))).toContain("changes timezone");

    await pastTimeout;
    await scene.restart(async () => preload(""));
    expect(await site.ended(queued)).toMatch(/^ok/);
    expect(await site.ended(site.open)).toBe("ok");
    await site.noProblem("function-process");
  });

  test("an upgrade under a running server asks for a restart, and neither a reload nor a killed child ends a run", {
    concurrent: false,
  }, async (context) => {
    const preload = preloadChildren(context);
    const { scene, ...site } = await startWithPhone(context);
    const before = await site.run("pid");
    preload(isNewer);
    const rollBack = replaceManifest(context, site.folder);
    await site.notified("A restart of Lightsout");
    site.write("waits.ts", `${waits}\n`);
    await expect(scene.reload(() => ({}))).rejects.toMatchObject({ code: "LO_RESTART_DUE" });
    expect(await site.run("pid")).toBe(before);

    process.kill(Number(/\d+/.exec(before)[0]), "SIGKILL");
    await site.waiting(site.open, "another build");
    expect((await site.problem("restart-due")).what).toContain("the runs of your functions wait");

    preload("");
    rollBack();
    await site.send("pid", { machine: "gpu", reason: "go" });
    expect(await site.ended(site.open)).toBe("ok");
    await site.noProblem("restart-due");
  });

  test("a replacement of node-lost without a child is urgent, and its machines are not called protected", {
    concurrent: false,
  }, async (context) => {
    preloadChildren(context, exits);
    const site = await startSite(context, { "node-lost.ts": own("node-lost", "") });
    expect(await site.problem("function-process")).toMatchObject({ severity: "urgent", what: expect.stringContaining("node-lost") });
    await site.scene.until("the prediction", async () =>
      JSON.stringify(await site.scene.call("GET", "/v1/status")).includes("node-lost cannot be started"),
    );
  });
});

test.concurrent("serve listens and obeys SIGTERM while its child hangs, and loads the functions by itself once a child starts", async (context) => {
  const { env, preload } = createPreload(context, hangs);
  const site = await createServed(context, { env, files, more: { alertmanager: { alerts: { Slow: "pid" } } } });
  const hasProblem = async () => (await site.call("GET", "/v1/attention")).attention.some(({ kind }) => kind === "function-process");
  await site.start();
  expect(await hasProblem()).toBe(true);
  expect(await site.stop("SIGTERM")).toBe(0);

  preload(exits);
  await site.start();
  expect(await hasProblem()).toBe(true);
  preload("");
  await site.until("the reload", () => site.said().includes("was reloaded"));
  await site.call("POST", "/v1/events", { type: "pid", data: { machine: "gpu" } });
  await site.until("the run's success", async () => (await site.call("GET", "/v1/runs?function=pid")).runs[0]?.outcome?.status === "ok");
});
