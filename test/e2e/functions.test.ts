import { execFile } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { describe, type TestContext, test } from "vitest";
import { readOwnFunction } from "#test/releases/own-function.ts";
import { createSite } from "./outside.ts";

/** A folder outside of this project with the given files. */
function folderOf(test: Pick<TestContext, "onTestFinished">, files: Readonly<Record<string, string>>): string {
  const folder = mkdtempSync(join(tmpdir(), "lightsout-own-"));
  test.onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
  return folder;
}

const inventoryWalk = `
import { defineEvent, defineFunction, z } from "lightsout";
import { createFakeWorld, testRun } from "lightsout/testing";

const walkRequested = defineEvent("walk-requested", {
  origin: "external",
  schema: z.object({ machine: z.string(), note: z.string().default("none") }),
  key: (data) => data.machine,
});

const walk = defineFunction(
  { id: "inventory-walk", on: walkRequested, uses: ["inventory", "power"], timeout: "5m" },
  async ({ event, step, ports }) => {
    const { machine, note } = event.data;
    const names: string[] = await step.read("list", () => ports.inventory.machines().map(({ name }) => name));
    await step.sleep("a moment", "2s");
    await step.read("look", async (signal) => \`\${(await ports.power.of(machine).state(signal)).state}, \${names.length}, \${note}\`);
  },
);

if (typeof testRun !== "function" || typeof createFakeWorld !== "function") throw new Error("lightsout/testing does not exist");
export default walk;
`;

const ownPowerOn = `
import { defineFunction, powerOnRequested, TerminalError } from "lightsout";

export default defineFunction(
  { id: "power-on", replaces: true, on: powerOnRequested, uses: [], acts: ["power-on"], timeout: "1m" },
  async () => {
    throw new TerminalError("here nothing is powered on without a form in triplicate");
  },
);
`;

/** The files of a folder, and what the error says after the name of `broken.ts`. */
const broken: readonly (readonly [Record<string, string>, RegExp])[] = [
  [{ "broken.ts": "\nexport default {;" }, /^:2: cannot be loaded: SyntaxError/],
  [{ "broken.ts": 'export {};\n\nthrow new Error("out of order");' }, /^:3: cannot be loaded: Error: out of order/],
  [{ "broken.ts": "export const nothing = 1;" }, /^: its default export is not.*subfolder/],
  [{ "broken.ts": 'import "no-such-package"; export default 1;' }, /no-such-package.*install other packages/],
  [{ "broken.ts": 'import { Ports } from "lightsout";' }, /^:1: .*import type/],
  [{ "broken.ts": "export enum Color { red }" }, /do not use enums/],
  [{ "broken.ts": inventoryWalk, "package.json": '{ "type": "commonjs" }' }, /"type": "module"/],
  [{ "a.ts": inventoryWalk, "broken.ts": inventoryWalk }, /is used twice/],
  [
    { "a.ts": inventoryWalk, "broken.ts": inventoryWalk.replace('"inventory-walk"', '"other"') },
    /walk-requested is defined twice.*subfolder/,
  ],
  [{ "broken.ts": inventoryWalk.replace("on: walkRequested", "on: z.nodeReddy") }, /^: on is undefined Check the event's name/],
  [{ "broken.ts": inventoryWalk.replace('"power"]', '"powr"]') }, /uses lists "powr", which is not a port Did you mean power/],
  [{ "broken.ts": inventoryWalk.replace('["inventory", "power"]', '"power"') }, /uses is "power", not a list/],
];

describe.concurrent("a user's functions in their own folder", () => {
  test("are loaded, run on their own events, and can replace a built-in function", async (context) => {
    const functions = folderOf(context, {
      "walk.ts": inventoryWalk,
      "power-on.mjs": ownPowerOn,
      "walk.test.ts": "a test that is no function, and not even TypeScript",
      "power-on.test.mjs": "nor is this",
      "notes.txt": "not a function",
    });
    const site = await createSite(context, { change: (config) => Object.assign(config, { functions }) });
    const worker = await site.start();
    await worker.call("POST", "/v1/events", { type: "walk-requested", data: { machine: "gpu" } });
    await worker.call("POST", "/v1/machines/gpu/power", { action: "on" });
    const { summary, journal } = await site.ended(worker, "inventory-walk");
    context.expect(summary.reason).toBe("ok");
    context.expect(journal.find((entry) => entry.is === "done" && entry.step === "look")).toMatchObject({ result: "on, 3, none" });
    context.expect((await site.ended(worker, "power-on")).summary.reason).toContain("form in triplicate");
    await context.expect(worker.call("POST", "/v1/events", { type: "walk-requested", data: {} })).rejects.toThrow("LO_EVENT_INVALID");
  });

  test("may have an event that became built in, and use the old names of ports", async (context) => {
    const oldPorts = inventoryWalk
      .replace('"power"]', '"power", "standing", "errands", "cluster", "drills"]')
      .replace(
        "await step.sleep",
        "return JSON.stringify([await ports.standing.against(machine), await ports.cluster.room(machine), ports.drills.now() > 0]);\n$&",
      );
    const functions = folderOf(context, { ...readOwnFunction("0.1.0"), "walk.ts": oldPorts });
    const site = await createSite(context, { change: (config) => Object.assign(config, { functions }) });
    const worker = await site.start();
    const event = { type: "gpu-fault", data: { machine: "gpu", xid: 79 } };
    const { plan } = await worker.call<{ plan: unknown[] }>("POST", "/v1/events?plan=true", event);
    context.expect(plan).toEqual([
      {
        ...(plan[0] as object),
        function: "gpu-fault",
        steps: [{ step: "count its GPUs", what: context.expect.stringMatching(/^reads /), found: context.expect.anything() }],
      },
    ]);
    await worker.call("POST", "/v1/events", event);
    await worker.call("POST", "/v1/events", { type: "walk-requested", data: { machine: "gpu" } });
    const { journal, summary } = await site.ended(worker, "gpu-fault");
    context.expect([summary.reason, journal.some((entry) => entry.is === "done" && entry.step === "count its GPUs")]).toEqual(["ok", true]);
    context.expect((await site.ended(worker, "inventory-walk")).summary.reason).toMatch(/\[null,\{"fits":(true|false),"why":".+"\},true\]/);
    await worker.call("POST", "/v1/events", event);
    await worker.call("POST", "/v1/events", event);
    await site.until(
      "all runs have finished",
      async () =>
        (await worker.call<{ total: number }>("GET", "/v1/runs?machine=gpu&status=finished&function=gpu-fault&limit=1")).total === 3,
    );
    const { runs } = await worker.call<{ runs: unknown[] }>("GET", "/v1/runs?machine=gpu");
    context.expect(await worker.call("GET", "/v1/runs?machine=gpu&limit=1")).toMatchObject({ runs: [{}], total: runs.length, more: true });
  });

  test("keep running, and the broken file is named, if one cannot be loaded at the start", async (context) => {
    const functions = folderOf(context, { "broken.ts": 'throw new Error("out of order");', "walk.ts": inventoryWalk });
    const site = await createSite(context, { change: (config) => Object.assign(config, { functions }) });
    const worker = await site.start();
    await worker.call("POST", "/v1/events", { type: "walk-requested", data: { machine: "gpu" } });
    context.expect((await site.ended(worker, "inventory-walk")).summary.reason).toBe("ok");
    const problem = await site.until("the problem", async () =>
      (await worker.call("GET", "/v1/attention")).attention.find(({ kind }) => kind === "function-disabled"),
    );
    context.expect(problem.why).toContain(`${join(functions, "broken.ts")}:1: cannot be loaded: Error: out of order`);
  });

  test("are refused with file, line and advice for every other way in which a file can be wrong", async (context) => {
    const folders = broken.map(([files]) => folderOf(context, files));
    // In a process of its own, because loading a folder changes how the process resolves modules.
    const code = `const { loadFunctions } = await import("${import.meta.resolve("#config/wire/functions.ts")}");
      for (const folder of process.argv.slice(1))
        console.log(await loadFunctions(folder).then(() => "loaded", ({ code, message, hint }) => [code, message, hint].join(" ")));`;
    const { stdout } = await promisify(execFile)(process.execPath, ["--input-type=module", "--eval", code, ...folders]);
    const errors = stdout.split(/^LO_FUNCTION \S+broken\.ts/m).slice(1);
    context.expect(errors).toEqual(broken.map(([, error]) => context.expect.stringMatching(error)));
  });
});
