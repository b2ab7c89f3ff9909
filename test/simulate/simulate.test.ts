import { fork } from "node:child_process";
import { once } from "node:events";
import { expect, onTestFinished, test } from "vitest";
import { withAlerts } from "./alerts.ts";
import { withPool } from "./capacity-kept.ts";
import { historyOf } from "./happenings.ts";
import { happening } from "./kept.ts";
import { simulate } from "./simulation.ts";
import type { Answered } from "./unit.ts";
import { withUpgrades } from "./upgrades.ts";

test.each([2012, 30_058])("seed %i: a bad day breaks no promise", async (seed) => {
  const { story, violations } = await simulate(withAlerts(historyOf(seed, 1)));
  expect(violations, story.join("\n")).toEqual([]);
});

test("a bad day on which Lightsout is upgraded again and again breaks no promise", async () => {
  const { story, violations } = await simulate(withUpgrades(historyOf(900_000, 1)));
  expect(violations, story.join("\n")).toEqual([]);
  expect(story.join("\n")).toContain("interrupted: the steps of");
});

test("the same seed is the same story, to the second", async () => {
  // In a process of its own, as `npm run simulate` does it. Here a timer of an earlier test file could draw from the seeded `Math.random`.
  const child = fork(new URL("unit.ts", import.meta.url), { execArgv: [] });
  onTestFinished(() => void child.kill());
  const tell = async () => {
    child.send({ history: historyOf(307, 0.25) });
    const [{ result }] = (await once(child, "message")) as [Answered];
    return result;
  };
  const [first, again] = [await tell(), await tell()];
  expect(first.story.length).toBeGreaterThan(30);
  expect(first.violations).toEqual([]);
  expect(again).toEqual(first);
});

test.each([0, 1, 2, 3, 4])("a GPU that fails without an Xid is repaired or set aside, variant %i", async (nth) => {
  const happenings = [happening(600, "a GPU fails without an Xid", "worker-1", 60, nth)];
  const history = { seed: 1, days: 0.1, machines: 10, processes: 1, gpus: true, happenings };
  const { acts, story, violations } = await simulate(history, { endsAtRest: true });
  expect(violations, story.join("\n")).toEqual([]);
  expect(acts).toBeGreaterThan(0);
});

test("a UPS that says OL OB shuts nothing down", async () => {
  const { story, violations } = await simulate(
    withPool([happening(600, "the UPS contradicts itself", "worker-1", 1200)], { min: 1, ups: true }),
  );
  expect(violations, story.join("\n")).toEqual([]);
});

test("a wake that begins anew with its machine on goes on, although its pods are gone", async () => {
  const happenings = [happening(1800, "a workload comes", "gpu-1", 90, 8), happening(1830, "Lightsout is upgraded", "gpu-1", 20, 62)];
  const { story } = await simulate({ ...withPool(happenings, { min: 0 }), days: 0.04 });
  expect(story.join("\n")).toMatch(/wake \w+: restarted.*wake \w+: finished ok(?!: it is no longer needed)/s);
});

test("nothing is wrong on a quiet day", async () => {
  const { acts, violations } = await simulate({ ...historyOf(1, 0.5), happenings: [] });
  expect({ acts, violations }).toEqual({ acts: 0, violations: [] });
});

test("four requests of another program to cycle a machine cycle it once", async () => {
  const { story } = await simulate({ ...historyOf(1, 0.02), happenings: [happening(600, "cycles from outside", "worker-4", 20, 3)] });
  expect(story.filter((line) => line.includes('intent "power on"'))).toHaveLength(1);
});

test.each([5, 6, 7, 8])("the judge knows a run whose process dies while it starts it (%i)", async (nth) => {
  // Not on a full minute, when the calls of the controllers would use up the count.
  const happenings = [
    happening(607, "a worker dies in the middle", "worker-4", 20, nth),
    happening(608, "install, agreed", "worker-4", 240),
  ];
  const { story, violations } = await simulate({
    seed: 1,
    days: 0.02,
    machines: 10,
    processes: 1,
    pace: "close",
    maintenance: true,
    happenings,
  });
  expect(violations).toEqual([]);
  expect(story.filter((line) => line.endsWith("started install for worker-4"))).toHaveLength(1);
});
