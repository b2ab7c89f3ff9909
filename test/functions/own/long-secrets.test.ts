import { randomBytes } from "node:crypto";
import { expect, test } from "vitest";
import { defineFunction, defineMachineEvent, TerminalError } from "#functions/mod.ts";
import { createFakeTime, createFakeWorld, testRun } from "#functions/testing/mod.ts";

const key = randomBytes(1680).toString("base64url");
const secrets = { login: `current-context: management\nclient-key-data: ${key}\n`, account: JSON.stringify({ token: key }) };
const fail = (text) => {
  throw new TerminalError(`name too long, open '${text}'`);
};

test.for([
  ["an error with a whole secret", "failed", () => fail(secrets.login)],
  ["an error with the token of a JSON secret", "failed", () => fail(key)],
  ["the error of a step", "failed", ({ step }) => step.run("open", () => fail(key))],
  ["a summary", "ok", () => key],
  ["a result", "ok", ({ step }) => step.endsAs("needless", `${key} ${"long ".repeat(900)}`)],
])("%s is masked before it is shortened", async ([, status, handler]) => {
  const own = defineFunction({ id: "own", apiVersion: 2, on: defineMachineEvent("go"), uses: ["secrets"] }, async (run) => handler(run));
  const time = createFakeTime();
  const { ports } = createFakeWorld(time.clock(), { machines: ["a"] });
  const run = await testRun({ ...own, own: "added" }, { data: { machine: "a" }, ports: { ...ports }, secrets, time });
  expect(run.status).toBe(status);
  const shown = JSON.stringify(run);
  expect(shown).toContain("‹secret:");
  expect(shown).not.toContain(key.slice(0, 10));
  expect(shown).not.toContain("long ".repeat(401));
});
