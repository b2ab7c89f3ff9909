import { readFileSync } from "node:fs";
import { beforeEach, expect, test, vi } from "vitest";
import { defineCommand, defineEvent, defineFunction, defineMachineEvent, defineSchedule, nodeLost, z } from "#functions/mod.ts";
import { createFakeTime, createFakeWorld, testRun } from "#functions/testing/mod.ts";

const on = defineMachineEvent("fan-failed");
const data = { machine: "w-1" };
const own = (handler, more = {}) => defineFunction({ id: "fan", apiVersion: 2, on, ...more }, handler);
const run = (spec, more = {}) => testRun(spec, { data, ports: {}, ...more });
const nothing = async () => undefined;
const declared = ({ declaration }) => declaration.warnings.map(({ fix, text }) => `${text}. ${fix}`);
const source = readFileSync(import.meta.filename, "utf8").split("\n");
/** The line of this file that a warning names. */
const lineOf = (warning: string) => source[Number(/test-run\.test\.ts:(\d+): /.exec(warning)?.[1]) - 1];

const printed = vi.spyOn(process, "emitWarning");
beforeEach(() => void printed.mockReset().mockReturnValue());

test("unknown options are ignored, and testRun returns and prints each with its line and the nearest name", async () => {
  const spec = defineFunction({ id: "l-retries", apiVersion: 2, on, retries: 5, concurrency: 1, skipIfRuning: true }, nothing);
  const { status, warnings } = await run(spec);
  expect(status).toBe("ok");
  expect(warnings).toEqual([
    expect.stringMatching(/defineFunction: retries is not an option\. Remove retries\. The options are id, /),
    expect.stringContaining("concurrency is not an option"),
    expect.stringContaining("skipIfRuning is not an option. Replace skipIfRuning with skipIfRunning"),
  ]);
  expect(lineOf(warnings[0])).toContain('id: "l-retries"');
  expect(printed.mock.calls.map(([text]) => text)).toEqual(warnings);
});

const event = { schema: z.object({}), key: () => "all" };
test.for([
  [{ id: "node-lost", on: nodeLost }, /"node-lost" belongs to a built-in function.*replaces: true/],
  [{ id: "check" }, /"check" belongs to a built-in function/],
  [{ id: "check", replaces: false }, /"check" belongs to a built-in function/],
  [{ id: "node-lots", replaces: true }, /no built-in function has the id "node-lots"\. Set id to "node-lost"/],
  [{ timeout: 600 }, /timeout is 600\. Set timeout to a duration/],
  [{ acts: ["poweroff"] }, /acts\[0\] is "poweroff"\. Set acts\[0\] to "power-off"/],
  [{ limit: { perMachine: "2/6h" } }, /limit\.perMachine is "2\/6h"\. Set limit\.perMachine to a list/],
  [{ limit: { flet: "2/6h" } }, /limit\.flet is not an option\. Replace flet with fleet/],
  [{ cancelOn: "fan-ok" }, /cancelOn is "fan-ok"\. Set cancelOn to an event/],
  [{ on: defineMachineEvent("node-lost") }, /your event "node-lost" has the name of a built-in event/],
  [{ cancelOn: defineEvent("node-ready", event) }, /your event "node-ready" has the name of a built-in event/],
  [{ on: defineMachineEvent("fan", { origin: "operator" }) }, /an object is an argument too many\. Call defineMachineEvent\(type\)/],
  [{ on: defineEvent("fan", { ...event, orign: "external" }) }, /defineEvent: orign .* with origin/],
  [{ on: defineEvent("fan", { ...event, origin: "extern" }) }, /Set origin to "external"/],
  [{ on: defineSchedule("night", "0 3 * * *", { timeZone: "UTC" }) }, /defineSchedule: timeZone .* with timezone/],
  [{ on: defineSchedule("night", "0 3 * * *", "UTC") }, /defineSchedule: options is "UTC"/],
  [{ on: defineCommand("hi", { role: "viewer", description: "Hi", arg: {} }) }, /defineCommand: arg .* with args/],
])("a declaration gets the warning %$", ([options, warning]) => {
  const spec = own(nothing, options);
  expect(declared(spec)).toEqual([expect.stringMatching(warning)]);
  expect(spec.declaration.warnings[0].at).toMatch(/test-run\.test\.ts:\d+$/);
});

test("a declared replacement gets no warning, and neither does an id that every object has", () => {
  expect(declared(own(nothing, { id: "node-lost", on: nodeLost, replaces: true, revision: 100 }))).toEqual([]);
  expect(declared(own(nothing, { id: "constructor", timeout: undefined }))).toEqual([]);
});

class Ticket {
  id = 1;
}
const selfContained = { toJSON: () => "text" };
test.for([
  [(step) => step.waitFor("wait", "fan-swapped", { within: "1m" }), /step\.waitFor: event is "fan-swapped"/],
  [(step) => step.run("post", nothing, { retries: 5 }), /step\.run: retries is not an option\. Replace retries with attempts/],
  [(step) => step.read("read", nothing, { attempts: "5" }), /step\.read: attempts is "5"/],
  [(step) => step.until("up", async () => true, { every: "1s", within: "1m", wakeon: on }), /Replace wakeon with wakeOn/],
  [(step) => step.sleep("rest", "1s", true), /step\.sleep: options is true/],
  [(step) => step.notify("say", "hello", 5), /step\.notify: options is 5/],
  [(step) => step.read("now", () => new Date()), /step "now": result is an instance of Date, which JSON changes/],
  [(step) => step.run("list", async () => ({ all: [{ ids: new Set() }] })), /result\.all\[0\]\.ids is an instance of Set/],
  [(step) => step.until("up", async () => new Ticket(), { every: "1s", within: "1m" }), /result is an instance of Ticket/],
  [(step) => step.read("mean", () => ({ mean: Number.NaN })), /result\.mean is NaN/],
  [(step) => step.read("gap", () => [undefined]), /result\[0\] is undefined/],
  [(step) => step.read("own", () => selfContained), /result\.toJSON is a function/],
  [(step) => step.run(`open ${Date.now()}`, nothing), /a replay skipped the recorded step "open \d+", and ran "open \d+" instead/],
  [(step) => step.run(`open ${Math.random()}`, nothing), /a replay skipped the recorded step/],
])("a step still runs, and gets the warning %$ with its line", async ([call, warning]) => {
  const { status, warnings } = await run(own(({ step }) => call(step)));
  expect([status, warnings]).toEqual(["ok", [expect.stringMatching(warning)]]);
  expect(lineOf(warnings[0])).toContain(String(warning));
});

test("a step that depends on the state of the module is reported as skipped", async () => {
  let hasAsked = false;
  const spec = own(async ({ step }) => {
    if (!hasAsked) await step.run("open a ticket", () => (hasAsked = true));
    await step.sleep("wait", "1m");
  });
  expect((await run(spec)).warnings).toEqual([expect.stringContaining('skipped the recorded step "open a ticket"')]);
});

test("a mistake in a loop is one warning, without the secret that it quotes", async () => {
  const spec = own(async ({ step }) => {
    for (const index of [1, 2, 3]) await step.run(`post ${index}`, nothing, { guarded: index > 3, planned: 1, reads: `hunter22-${index}` });
  });
  const { warnings } = await run({ ...spec, uses: ["secrets"] }, { secrets: { api: "hunter22" } });
  expect(warnings).toEqual([expect.stringContaining('reads is "‹secret:api›-1"')]);
});

test("a correct function gets no warning, also if a step that it had given up succeeds in a replay", async () => {
  const time = createFakeTime();
  const world = createFakeWorld(time.clock(), { machines: ["w-1", "w-2"] });
  let calls = 0;
  const spec = own(
    async ({ ports, step }) => {
      await step.read("node", (signal) => ports.cluster.node("w-1", signal));
      await step.read("plain", () => ({ absent: undefined, bare: Object.create(null), list: [null, -1.5] }));
      try {
        await step.run("post", () => (++calls === 1 ? Promise.reject(new Error("down")) : null), { attempts: 1 });
      } catch (error) {
        if (error.message !== "down") throw error;
        await step.notify("fallback", "the ticket system is down");
      }
      await step.restart("restart", "w-1", { reason: undefined });
    },
    { uses: ["cluster"], notes: { step: "unread", read: async () => 1 } },
  );
  expect(await run(spec, { ports: { ...world.ports }, time })).toMatchObject({ status: "ok", warnings: [], messages: { length: 1 } });
});
