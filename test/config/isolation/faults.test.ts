import { spawnSync } from "node:child_process";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, test } from "vitest";
import { startScene } from "#test/e2e/lab.ts";
import { own, startSite } from "./rig.ts";

const pidOf = (reason) => Number(/\d+$/.exec(reason)[0]);
const isAlive = (pid) => {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
};
/** Unlike `isAlive`, false for an orphan that has ended but that nothing has reaped. */
const isRunning = (pid) => /^\s*[^Z\s]/.test(spawnSync("ps", ["-o", "stat=", "-p", String(pid)], { encoding: "utf8" }).stdout);
const givesPid = "return String(process.pid);";
const crashes = "process.reallyExit(1);";
const replacement = (body) => own("power-on", body).replace('defineMachineEvent("power-on")', "powerOnRequested");

test("a site without functions starts no process", async (context) => {
  await startScene(context, { watch: false });
  context.expect(process.getActiveResourcesInfo()).not.toContain("ProcessWrap");
});

describe.concurrent("the process of a site's functions", () => {
  test("is kept by a reload without new code, replaced by one with it, and kept if the new code cannot be imported", async (context) => {
    const { expect } = context;
    const site = await startSite(context, { "a.ts": own("a", givesPid) });
    const first = pidOf(await site.run("a"));
    await site.scene.reload(() => ({ timezone: "Europe/Berlin" }));
    expect(pidOf(await site.run("a"))).toBe(first);

    site.write("b.ts", `\n${crashes}`);
    await expect(site.scene.reload(() => ({}))).rejects.toThrow(/while it was imported, its process exited with code 1 \(at .*b\.ts\)/);
    expect(pidOf(await site.run("a"))).toBe(first);

    site.write("b.ts", own("b", givesPid));
    await site.scene.reload(() => ({}));
    await site.scene.until("the old process has ended", () => !isAlive(first));
    expect(await site.run("b")).toBe(await site.run("a"));
    await site.noProblem("function-disabled");
  });

  test("is another for replacements, and a function that ends it three times is disabled until resumed or changed", async (context) => {
    const { expect } = context;
    const site = await startSite(context, {
      "bad.ts": own("bad", crashes),
      "good.ts": own(
        "good",
        `await step.waitFor("go", defineMachineEvent("bad"), { within: "1h", where: (data) => data.reason === "go" });`,
      ),
      "power-on.ts": replacement(givesPid),
    });
    const before = await site.run("power-on-requested");
    const bystander = await site.send("good");
    for (let count = 0; count < 3; count += 1)
      expect(await site.run("bad")).toMatch(/^failed: its process exited with code 1 \(at .*bad\.ts/);
    expect(await site.problem("function-disabled")).toMatchObject({
      severity: "normal",
      what: "The function bad is disabled",
      commands: ["lightsout reload", "lightsout functions resume bad"],
    });
    expect(await site.run("bad", { machine: "gpu", reason: "go" })).toMatch(/^refused: .*(paused|disabled)/);
    expect(await site.ended(bystander)).toBe("ok");
    expect(await site.run("power-on-requested")).toBe(before);

    await site.scene.restart();
    expect(await site.run("bad")).toMatch(/^refused/);
    await site.scene.call("POST", "/v1/functions/bad/resume", {});
    await site.noProblem("function-disabled");
    for (let count = 0; count < 3; count += 1) expect(await site.run("bad")).toMatch(/^failed/);
    await site.problem("function-disabled");

    site.write("bad.ts", own("bad", ""));
    await site.scene.reload(() => ({}));
    await site.noProblem("function-disabled");
    expect(await site.run("bad")).toBe("ok");
  });

  test("makes a disabled replacement urgent, and the built-in function works again when the file is removed", async (context) => {
    const { expect } = context;
    const site = await startSite(context, { "power-on.ts": replacement(crashes) });
    for (let count = 0; count < 3; count += 1) await site.run("power-on-requested");
    expect(await site.problem("function-disabled")).toMatchObject({
      severity: "urgent",
      what: expect.stringContaining("power-on-requested"),
    });
    await site.scene.restart(async () => rmSync(join(site.folder, "power-on.ts")));
    await site.noProblem("function-disabled");
    expect(await site.run("power-on-requested")).toMatch(/^ok/);
  });

  test("does not let a built-in function act in place of a replacement that has never loaded", async (context) => {
    const site = await startSite(context, { "power-on.ts": `${replacement("")}\nsyntax error` });
    context
      .expect(await site.problem("function-disabled"))
      .toMatchObject({ severity: "urgent", why: context.expect.stringContaining("power-on.ts:6") });
    context.expect(await site.run("power-on-requested")).toMatch(/^failed: .*cannot be loaded/);
  });

  test("imports a file again that failed at the start, and accepts its events meanwhile", async (context) => {
    const { expect } = context;
    const site = await startSite(context, {
      "a.ts": `${own("a", "")}\nif (existsSync(import.meta.dirname + "/down")) throw new Error("down");`,
    });
    await site.scene.restart(async () => site.write("down", ""));
    expect((await site.problem("function-disabled")).what).toBe("The function a cannot be loaded");
    expect(await site.run("a")).toMatch(/^failed: .*a\.ts:6: cannot be loaded: Error: down/);
    rmSync(join(site.folder, "down"));
    expect(await site.run("a")).toBe("ok");
    await site.noProblem("function-disabled");
  });

  test("reports an error that comes after its run has ended, and refuses a step that does", async (context) => {
    const { expect } = context;
    const site = await startSite(context, { "late.ts": own("late", 'setTimeout(() => step.run("more", () => 1), 3000).unref();') });
    const run = await site.send("late");
    expect(await site.ended(run)).toBe("ok");
    expect(await site.problem("function-fault")).toMatchObject({
      what: "The function late failed outside a run",
      why: expect.stringMatching(/step "more" was called after its run had ended.*late\.ts:4\)/),
    });
    expect((await site.journal(run)).at(-1).is).toBe("finished");
  });

  test("gets secrets, which are masked in its output and its stray errors, and is told about a port that it does not list", async (context) => {
    const { expect } = context;
    const leaks =
      'const token = ports.secrets.get("api"); console.log("sending", token); console.log({ long: "x".repeat(9997) + token }); console.log(token.repeat(300_000)); setTimeout(() => { throw new Error(token); }, 2000).unref();';
    const files = {
      "leak.ts": own("leak", leaks, 'uses: ["secrets"]'),
      "lacks.ts": own("lacks", 'await step.read("look", () => ports.cluster.node("gpu"));'),
    };
    const site = await startSite(context, files, { secrets: { api: `\${env:LAB_BMC_PASSWORD}` } });
    expect(await site.run("leak")).toBe("ok");
    expect((await site.problem("function-fault")).why).toContain("uncaught exception: ‹secret:api›");
    expect(site.scene.told).toContain("info sending ‹secret:api›");
    expect(site.scene.told.join()).toContain("x‹secret:api›");
    await site.scene.until("the omission", () => site.scene.told.includes("info (output omitted: its line is longer than 1 MiB)"));
    expect(site.scene.told.join()).not.toContain(site.scene.rack.env.LAB_BMC_PASSWORD);
    expect(await site.run("lacks")).toMatch(/^failed: ports\.cluster is not available\. Add "cluster" to uses \(at .*lacks\.ts:4\)/);
  });

  test("accepts an event that a file defines for a wait before any run waits for it", async (context) => {
    const waits = 'return (await step.waitFor("replaced", replaced, { within: "3d", where: ({ slot }) => slot === 2 })).at.toISOString();';
    const event =
      'defineEvent("disk-replaced", { origin: "external", schema: z.object({ slot: z.number(), at: z.coerce.date() }), key: () => "gpu" })';
    const site = await startSite(context, { "disk.ts": `${own("disk", waits, 'timeout: "10s"')}\nconst replaced = ${event};` });
    await site.send("disk-replaced", { slot: 2, at: "2020-01-01" });
    const run = await site.send("disk");
    await site.scene.sleep(30_000);
    for (const slot of [1, 2]) await site.send("disk-replaced", { slot, at: `202${slot}-01-01` });
    context.expect(await site.ended(run)).toBe("ok: 2022-01-01T00:00:00.000Z");
  });

  test("fails a run that has more than 1000 calls of ports open", async (context) => {
    const calls = (count) => `await Promise.all(Array.from({ length: ${count} }, () => ports.inventory.learnPatience("gpu")));`;
    const files = {
      "most.ts": own("most", calls(1000), 'uses: ["inventory"]'),
      "more.ts": own("more", calls(1001), 'uses: ["inventory"]'),
    };
    const site = await startSite(context, files, { functionLimits: { busy: "2m" } });
    context.expect(await site.run("most")).toBe("ok");
    context.expect(await site.run("more")).toMatch(/^failed: 1000 calls of ports are open at once/);
  });

  test("ends a run whose code never returns, and takes the ports from that code", async (context) => {
    const { expect } = context;
    const poll = 'for (;;) { await new Promise((resolve) => setTimeout(resolve, 20)); try { ports.inventory.has("gpu"); } catch (error) {';
    const body = `${poll} writeFileSync(import.meta.dirname + "/refused", error.message); return; } }`;
    const site = await startSite(context, { "poll.ts": own("poll", body, 'uses: ["inventory"], timeout: "10s"') });
    expect(await site.run("poll")).toMatch(/^failed: timed out after 10s/);
    const refusal = () => readFileSync(join(site.folder, "refused"), "utf8");
    await expect.poll(refusal, { timeout: 60_000 }).toMatch(/the run has ended/);
  });

  test("allows a step its timeout, and blames a native call that blocks for longer than allowed", async (context) => {
    const blocks = (seconds, options) =>
      `await step.run("wait", () => void process.getBuiltinModule("child_process").execSync("sleep ${seconds}"), ${options});`;
    const files = {
      "patient.ts": own("patient", blocks(7, '{ timeout: "30m" }')),
      "stuck.ts": own("stuck", blocks(600, "{ attempts: 50 }")),
    };
    const site = await startSite(context, files, { functionLimits: { busy: "5s" } });
    context.expect(await site.run("patient")).toBe("ok");
    context.expect(await site.run("stuck")).toMatch(/^failed: it kept its process busy for 5s.*stuck\.ts:4\)/);
  });

  test("takes the programs that a function has started with it", async (context) => {
    const starts = `return String((await import("node:child_process")).spawn("sleep", ["600"]).pid);`;
    const site = await startSite(context, { "a.ts": own("a", starts) });
    const pid = pidOf(await site.run("a"));
    context.expect(isRunning(pid)).toBe(true);
    await site.scene.restart();
    await site.scene.until("the program has ended", () => !isRunning(pid));
  });

  test("is not busy while it is idle", async (context) => {
    const site = await startSite(context, { "a.ts": own("a", givesPid) }, { functionLimits: { busy: "5s" } });
    const first = await site.run("a");
    await sleep(8000);
    context.expect(await site.run("a")).toBe(first);
  });

  test("disables a file that passes the memory limit while it is imported", async (context) => {
    const files = { "leak.ts": "for (const all = []; ; ) all.push(Buffer.alloc(2 ** 22, 1));" };
    const site = await startSite(context, files, { functionLimits: { busy: "5m", memory: 300 } });
    context.expect((await site.problem("function-disabled")).why).toContain("used more than 300 MiB");
  });

  test("blames a slow leak on the function that has grown, and not on the one that runs at the limit", async (context) => {
    const { expect } = context;
    const keeps = (mebibytes) => `(globalThis.kept ??= []).push(Buffer.alloc(${mebibytes} * 2 ** 20, 1));`;
    const files = {
      "leak.ts": own("leak", keeps(100)),
      "small.ts": own("small", `while (globalThis.kept) { ${keeps(2)} await new Promise((resolve) => setTimeout(resolve, 20)); }`),
    };
    const site = await startSite(context, files, { functionLimits: { memory: 600 } });
    for (let count = 0; count < 4; count += 1) expect(await site.run("leak")).toBe("ok");
    expect(await site.run("small")).toBe("ok");
    expect(await site.problem("function-fault")).toMatchObject({
      what: "The function leak failed outside a run",
      why: expect.stringContaining("more than 600 MiB"),
    });
  });

  test("checks a site's own schema in the child, converts old versions, and answers 503 while the schema is unavailable", async (context) => {
    const { expect } = context;
    const source = (event, body) =>
      own("ticket", body, event.includes("version") ? "revision: 1" : "").replace(
        'defineMachineEvent("ticket")',
        `defineEvent("ticket", { origin: "external", ${event} })`,
      );
    const first = 'schema: z.object({ id: z.coerce.number().refine((id) => id !== 13, "unlucky") }), key: ({ id }) => "t" + id';
    const site = await startSite(context, { "ticket.ts": source(first, 'await step.sleep("wait", "2h");') });
    await expect(site.send("ticket", { id: "13" })).rejects.toThrow(/422.*id: unlucky/);
    const run = await site.send("ticket", { id: "7" });
    await site.scene.until("it waits", async () => (await site.journal(run)).some(({ is }) => is === "waiting"));
    expect((await site.journal(run))[0]).toMatchObject({ key: "t7", event: { data: { id: 7 } } });
    const { components } = await site.scene.call("GET", "/openapi.json");
    expect(components.schemas["ticket.data"]).toMatchObject({ properties: { id: { type: "number" } }, required: ["id"] });

    const second =
      "version: 2, upcasters: { 1: ({ id }) => ({ ids: [id] }) }, schema: z.object({ ids: z.array(z.number()) }), key: () => 'all'";
    await site.scene.restart(async () => site.write("ticket.ts", source(second, "return JSON.stringify(event.data);")));
    expect(await site.ended(run)).toBe('ok: {"ids":[7]}');

    await site.scene.restart(async () => site.write("ticket.ts", "syntax error"));
    const body = JSON.stringify({ type: "ticket", data: { ids: [] } });
    const answer = await fetch(`${site.scene.lightsout.url}/v1/events`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body,
    });
    expect([answer.status, (await answer.json()).code]).toEqual([503, "LO_FUNCTION_UNAVAILABLE"]);
  });
});
