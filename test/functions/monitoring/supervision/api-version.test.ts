import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { checkApiVersion } from "#config/commands/doctor/api-versions.ts";
import { loadFunctions } from "#config/wire/functions.ts";
import { takeOutOfService } from "#functions/mod.ts";
import { machine, own, ping, startWith } from "./site.ts";

const take = 'await takeOutOfService("a", step, ports, false)';

test.each([
  ["a comparison beside the handler", `const isOn = async (step, ports) => (${take}) === "on";`, "", "warning", "cannot tell"],
  ["a result that is passed on", "", `const found = ${take}; console.log(found);`, "warning", "cannot tell"],
  ["a comparison with a list", "", `const found = ${take}; if (["on", "unknown"].includes(found)) return;`, "warning", "expects text"],
  ["a gate that is not awaited", "function send({ gate }) { gate(); }", "", "warning", "does not await"],
  [
    "current code",
    "// a(); permit.gate();",
    `const { power } = ${take}; ${take}; const all = ${take}; return all.undone;`,
    "ok",
    "guesses 2",
  ],
])("doctor names the guess for %s, unless a version is declared", async (_, beside, body, result, seen) => {
  const folder = mkdtempSync(join(tmpdir(), "lightsout-api-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const source = (options: string) => `
    import { defineFunction, nodeSick, takeOutOfService } from "${new URL("../../../../functions/mod.ts", import.meta.url)}";
    ${beside}
    export default defineFunction({ ${options}, on: nodeSick, uses: [], acts: ["cordon"], timeout: "1h" }, async ({ step, ports }) => { ${body} });`;
  writeFileSync(join(folder, "guessed.ts"), source('id: "guessed"'));
  writeFileSync(join(folder, "declared.ts"), source('id: "declared", apiVersion: 2'));
  const findings = (await loadFunctions(folder)).flatMap(checkApiVersion);
  expect(findings).toMatchObject([{ result, seen: expect.stringMatching(`^guessed .*${seen}`) }]);
});

test.each([
  [1, "text"],
  [2, "object"],
  [undefined, "text"],
])("with API version %s, a handler that compares the result of takeOutOfService gets %s", async (apiVersion, detail) => {
  const handler = async ({ step, ports }) => {
    const found = await takeOutOfService(machine, step, ports, false);
    return ["on", "unknown"].includes(found) ? "text" : "object";
  };
  const site = await startWith([own("old", ping, handler, { apiVersion, uses: ["inventory", "power", "cluster"], acts: ["cordon"] })]);
  const run = await site.alert();
  await site.ended(run);
  expect((await site.summary(run)).outcome).toEqual({ status: "ok", detail });
});

test("an unknown API version is refused", () => {
  expect(() => own("new", ping, async () => undefined, { apiVersion: 3 })).toThrow("the apiVersion of new is 3, not 1 or 2");
});
