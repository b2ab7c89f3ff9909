import { test } from "vitest";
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
