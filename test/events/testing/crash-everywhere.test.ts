import { expect, test } from "vitest";
import { crashEverywhere } from "#events/testing/mod.ts";
import { toyFunction } from "../runtime/toy.ts";

const twoCalls = toyFunction(async ({ ports: { box }, step }) => {
  await step.run("first", () => box.first());
  await step.sleep("pause", "1s");
  await step.run("second", () => box.second());
});
const scenario = {
  world: () => [],
  ports: (calls) => ({ box: { first: async () => calls.push("first"), second: async () => calls.push("second") } }),
  data: { machine: "box" },
};
const play = (options) => crashEverywhere(twoCalls, scenario, ({ status }) => expect(status).toBe("ok"), options);
const hitsOf = (histories) => histories.flatMap(({ hit }) => hit?.label ?? []);
const outcomesOf = (histories) => new Set(histories.map(({ journal, world }) => [...journal.map(({ is }) => is), ...world].join()));

test("skipRepeats plays fewer histories with the same outcomes", async () => {
  const [all, fewer] = [await play({}), await play({ skipRepeats: true })];
  expect(hitsOf(all)).toContain("before box.first");
  expect(hitsOf(fewer)).not.toContain("before box.first");
  expect(outcomesOf(fewer)).toEqual(outcomesOf(all));
});

test("skipRepeats keeps the point at the end of a wait", async () => {
  const hits = hitsOf(await play({ skipRepeats: true }));
  expect(hits.slice(hits.indexOf("after box.first"), hits.indexOf("after box.second"))).toContainEqual(expect.stringMatching(/^before/));
});

test.each([
  ["for a stopped worker", { how: "stop" }],
  ["if the previous point is not tested", { at: ({ label }) => label.startsWith("before") }],
])("skipRepeats skips nothing %s", async (_, options) => {
  expect(hitsOf(await play({ ...options, skipRepeats: true }))).toContain("before box.first");
});
