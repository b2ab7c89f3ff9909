import { globSync, mkdtempSync, writeFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { withSiteFunctions } from "#config/isolation/loader.ts";
import { functionChanges } from "#config/serve/changes.ts";
import { builtinFunctions, withBudgets } from "#config/wire/functions.ts";
import { loadWarnings } from "#events";
import { read, root } from "#test/docs/pages.ts";

const files = {
  "my-lost.ts": `import { defineFunction, nodeLost } from "lightsout";
    export default defineFunction({ id: "node-lost", apiVersion: 2, on: nodeLost }, async ({ event, step }) => {
      await step.notify("report", "ticket for lost " + event.data.machine);
    });`,
  "l-retries.ts": `import * as lo from "lightsout";
    const ready = lo.defineMachineEvent("node-ready");
    export default lo.defineFunction({ id: "l-retries", apiVersion: 2, on: lo.defineMachineEvent("l-retries"), skipIfRuning: true },
      async ({ step }) => void (await step.waitFor("ready", ready, { within: "1m" })));`,
};

test("the child process reports the mistakes of declarations with file and line, and none in the templates", async () => {
  const folder = mkdtempSync(join(tmpdir(), "lightsout-own-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  const templates = globSync("deploy/functions/**/*.ts", { cwd: root }).map((path) => [basename(path), read(path)]);
  for (const [name, text] of [...Object.entries(files), ...templates, ["package.json", '{ "type": "module" }']])
    writeFileSync(join(folder, name), text);
  const loaded = await withSiteFunctions({ functions: folder }, (functions) => functions);
  expect(loadWarnings(loaded).map((line) => line.replace(`${folder}/`, ""))).toEqual([
    "l-retries.ts:3: defineFunction: skipIfRuning is not an option. Replace skipIfRuning with skipIfRunning",
    expect.stringMatching(/^l-retries\.ts:2: your event "node-ready" has the name of a built-in event/),
    expect.stringMatching(/^my-lost\.ts:2: the id "node-lost" belongs to a built-in function, so your function replaces it/),
  ]);

  const config = { guards: { budget: { perMachine: [] } }, machines: [] };
  const mine = withBudgets(loaded, config).filter(({ id }) => ["node-lost", "l-retries"].includes(id));
  expect(functionChanges(builtinFunctions, mine)).toEqual(["adds the function l-retries", "replaces the built-in function node-lost"]);
  expect(functionChanges(mine, builtinFunctions)).toEqual(["removes the function l-retries", "restores the built-in function node-lost"]);
});
