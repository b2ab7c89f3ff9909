import { expect, test } from "vitest";
import { startSite } from "../../operator/readiness/site.ts";
import { machine, own, ping, startWith } from "./site.ts";

const names = ["w-1", "w-2", "w-3"];
const entries = async (site) => (await site.status()).problems.map(({ id }) => id);

test("a function that throws is one message with its file and line, from its first failure until it works", async () => {
  let target: { name: string } | undefined;
  const site = await startSite({ names, notifies: ["kim"], own: [own("buggy", ping, ({ step }) => step.run("read", () => target.name))] });
  const send = async () => {
    await site.running.worker.accept({ type: "ping", data: { machine: "w-1" }, source: "test", origin: "external" });
    await site.pass(2);
    return entries(site);
  };
  expect(await send()).toEqual(["function-error/buggy"]);
  expect((await site.cli("status")).out).toMatch(/The function buggy failed[\s\S]*commands\.test\.ts:10\)/);
  expect(JSON.stringify(site.phones.of("kim"))).toMatch(/The function buggy failed.*commands\.test\.ts:10\)/);
  for (let more = 0; more < 12; more++) expect(await send()).toEqual(["function-error/buggy"]);
  expect(site.phones.of("kim")).toMatchObject([{ text: expect.stringContaining("buggy keeps failing") }]);
  expect((await site.cli("functions")).out).toMatch(/buggy failed at .*: Cannot read/);
  const [{ commands }] = (await site.status()).problems;
  expect((await site.running.type(commands[0])).out).toMatch(/commands\.test\.ts:10\)/);
  target = { name: "found" };
  expect(await send()).toEqual([]);
  const { out } = await site.cli("functions");
  expect(out).toMatch(/buggy +own +ping +active +\w+ +1 ok, 9 failed/);
  for (let more = 0; more < 10; more++) await send();
  const [view] = (await site.json("functions")).functions;
  expect([view.failing, view.lastError.detail]).toEqual([undefined, expect.stringMatching(/commands\.test\.ts:10\)$/)]);
  expect(out).toMatch(/node-lost +built-in +node-lost +active/);
});

test("a function that fails for every other event is listed, and resume clears that", async () => {
  let calls = 0;
  const site = await startWith([own("flaky", ping, () => (++calls % 2 ? Promise.reject("no") : Promise.resolve()))]);
  await site.repeat(6);
  expect(await site.problems()).toMatchObject([{ kind: "function-error", why: "no" }]);
  await site.say("function-resumed", { function: "flaky" });
  expect(await site.problems()).toEqual([]);
});

test("a run that neither fails nor succeeds does not end a function's problem", async () => {
  let calls = 0;
  const site = await startWith([own("once", ping, ({ step }) => (++calls === 1 ? Promise.reject("no") : step.sleep("wait", "30m")))]);
  await site.repeat(1);
  await site.repeat(11, async () => {
    const run = await site.alert();
    await site.pass(1);
    await site.say("run-cancel-requested", { run });
    expect(await site.ended(run)).toBe("cancelled");
  });
  expect(await site.problems()).toMatchObject([{ kind: "function-error", what: "The function once failed", why: "no" }]);
});

test("a pause stops only new runs, and a refused request leaves nothing behind", async () => {
  const site = await startWith([own("slow", ping, ({ step }) => step.sleep("wait", "5m"))]);
  const before = await site.alert();
  await site.pass(1);
  for (const id of ["slow", "power-off"]) await site.say("function-paused", { function: id });
  const during = [await site.alert(), await site.say("power-off-requested", { machine })];
  expect(await Promise.all([before, ...during].map(site.ended))).toEqual(["ok", "refused", "refused"]);
  expect((await site.runtime.ledger.of(machine)).want).not.toBe("off");
  expect(await site.problems()).toMatchObject([{ kind: "function-paused", subject: "power-off" }]);
  await site.say("function-resumed", { function: "slow" });
  expect(await site.ended(await site.alert())).toBe("ok");
});

test("a paused recovery shows in status, survives a reload, and recovers a loss after resume", async () => {
  const site = await startSite({ names });
  expect((await site.cli("functions pause node-lots")).out).toContain('no function has the id "node-lots"');
  await site.cli("functions pause node-lost --reason cabling");
  expect(await site.status()).toMatchObject({ ok: false, unprotected: [{ state: "blocked", code: "paused", machines: names }] });
  site.box.hang();
  await site.pass(5);
  await site.reload();
  await site.pass(15);
  expect(site.box.did.on).toBe(0);
  expect((await entries(site)).toSorted()).toEqual(["function-paused/node-lost", "held/pause"]);
  expect((await site.cli("functions")).out).toMatch(/node-lost was paused by .*: cabling/);
  await site.cli("functions resume node-lost");
  await site.pass(12);
  expect(site.box.did.on).toBe(1);
  expect(await site.status()).toMatchObject({ ok: true });
});

test.each([
  ["is left alone", false, 1],
  ["is recovered if it was lost again", true, 2],
])("after resume, a machine that a person recovered during the pause %s", async (_, hangsAgain, restarts) => {
  const site = await startSite({ names });
  await site.cli("functions pause node-lost");
  site.box.hang();
  await site.pass(3);
  await site.cli("recover w-1");
  await site.pass(20);
  expect(site.box.did.on).toBe(1);
  if (hangsAgain) site.box.hang();
  await site.pass(3);
  await site.cli("functions resume node-lost");
  await site.pass(15);
  expect([site.box.did.on, await entries(site)]).toEqual([restarts, []]);
});
