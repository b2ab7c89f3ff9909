import { expect, test } from "vitest";
import { defineFunction, defineMachineEvent } from "#functions/mod.ts";
import { startSite } from "#test/functions/operator/readiness/site.ts";

const [outer, middle, inner] = ["outer", "middle", "inner"].map((name) => defineMachineEvent(name));
const invoking = (on, next) =>
  defineFunction({ id: on.type, apiVersion: 2, on }, async ({ event, step }) => void (await step.invoke("pass it on", next, event.data)));
const asking = defineFunction({ id: "inner", apiVersion: 2, on: inner }, async ({ event, step }) => {
  await step.approve("agree", { ask: `Wipe ${event.data.machine}?`, plan: {}, within: "1h" });
});

test("--wait prints the request of a run's descendant once, and still ends with the run's result", async () => {
  const { cli, json, pass } = await startSite({ names: ["w-1", "w-2"], own: [invoking(outer, middle), invoking(middle, inner), asking] });
  await cli("emit outer machine=w-2");
  const waiting = cli("emit outer machine=w-1 --wait");
  await pass(0.25);
  const { run } = (await json("questions")).questions.find(({ ask }) => ask === "Wipe w-1?");
  await cli(`approve ${run} --yes`);
  const { exit, out } = await waiting;
  expect(exit).toBe(0);
  expect(out.match(/Wipe \S+/g)).toEqual(["Wipe w-1?"]);
  expect(out).toContain(`To approve: lightsout approve ${run}`);
  expect(out).toMatch(/done {2}pass it on \S+ +finished ok/);
  expect(out).not.toMatch(/digest|status: ok/);
});
