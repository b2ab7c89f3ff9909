import { test } from "vitest";
import { limitRecords } from "#test/functions/own/own-rig.ts";
import { readOwnFunction } from "#test/releases/own-function.ts";
import { own, startSite } from "./rig.ts";

const doubles = `import { defineEvent, defineFunction, TerminalError, z } from "lightsout";
export const double = defineEvent("double", { schema: z.strictObject({ count: z.int().default(2) }), key: () => "all" });
export default defineFunction({ id: "doubles", apiVersion: 2, on: double }, async ({ event: { data } }) => {
  if (data.count < 0) throw new TerminalError("it is negative");
  return String(2 * data.count);
});`;

const calls = `const { result } = await step.invoke("default", double, {});
  const failure = await step.invoke("negative", double, { count: -1 }).catch((error) => error instanceof TerminalError);
  const { run } = await step.invoke("on", powerOnRequested, { machine: "gpu" });
  return [result, failure, run].join(" ");`;

const lists = `import { defineFunction, defineMachineEvent } from "lightsout";
export const list = defineMachineEvent("list");
export default defineFunction({ id: "list", apiVersion: 2, on: list }, async ({ event }) => "x".repeat(Number(event.data.reason)));`;

const measures = `const whole = await step.invoke("whole", list, { machine: "gpu", reason: "50000" });
  const lost = await step.invoke("lost", list, { machine: "gpu", reason: "200000" });
  try { return lost.result; } catch (error) { return whole.result.length + " " + error.message; }`;

test("in the child process, a result is whole, and one that the store refuses throws only when it is read", async (context) => {
  const site = await startSite(context, { "list.ts": lists, "caller.ts": `import { list } from "./list.ts";\n${own("caller", measures)}` });
  limitRecords(site.scene.lightsout.worker.runtime.store, 100_000);
  context.expect(await site.run("caller")).toMatch(/^ok: 50000 The list run for gpu succeeded, but .* at most 100000/);
});

const retries = (id, other) => `import { defineFunction, defineMachineEvent } from "lightsout";
export default defineFunction({ id: "${id}", apiVersion: 2, on: defineMachineEvent("${id}") }, async ({ step }) => {
  const other = defineMachineEvent("${other}");
  for (let count = 0; ; count += 1) await step.invoke("try " + count, other, { machine: "gpu" }).catch(() => undefined);
});`;

test("in the child process, functions that retry each other without end fail", async (context) => {
  const site = await startSite(context, { "ping.ts": retries("ping", "pong"), "pong.ts": retries("pong", "ping") });
  context.expect(await site.run("ping")).toMatch(/^failed: .*nested 8 deep/);
});

test("in the child process, a function invokes another and a runbook, and cleans up after a cancellation", async (context) => {
  const { expect } = context;
  const site = await startSite(context, {
    "doubles.ts": doubles,
    "caller.ts": `import { TerminalError } from "lightsout";\nimport { double } from "./doubles.ts";\n${own("caller", calls)}`,
    "quiet-restart.ts": readOwnFunction("0.6.0")["quiet-restart.ts"],
  });
  const { runs } = site.scene.lightsout.worker;
  const ended = await site.run("caller");
  expect(ended).toMatch(/^ok: 4 true \w+$/);
  expect((await site.journal(ended.split(" ").at(-1)))[0]).toMatchObject({ function: "power-on", event: { lsinvoked: 1, lsauto: true } });

  await site.send("freeze-requested", { reason: "keeps the restart waiting" });
  const run = await site.send("quiet-restart");
  const child = await site.scene.until("the restart", async () => (await runs.open()).find((one) => one.function === "power-cycle"));
  await site.send("run-cancel-requested", { run: child.run });
  expect(await site.ended(run)).toMatch(/^cancelled/);
  expect((await site.journal(run)).at(-2)).toMatchObject({ is: "done", step: "end the silence" });
});
