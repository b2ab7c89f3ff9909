import { expect, test } from "vitest";
import { requestCounts } from "#test/functions/slow-devices.ts";
import { lasting } from "./exception-histories.ts";
import { happening } from "./kept.ts";
import { wholeHistoryOf } from "./seeds.ts";
import { simulate } from "./simulation.ts";
import { firstWithSlowBmcs, noBackstopIsReached } from "./slow-bmcs.ts";

const siteWith = (traits) => ({ machines: 6, timing: true, bmcs: { "worker-1": traits } });
const slowest = { requestMs: 6000, requests: requestCounts.lenovo };

test("only the seeds of the newest range have slow, lossy and dark BMCs", () => {
  const tenFrom = (seed) => JSON.stringify(Array.from({ length: 10 }, (_, index) => wholeHistoryOf(seed + index, 0.5)));
  const [older, newest] = [tenFrom(firstWithSlowBmcs - 10), tenFrom(firstWithSlowBmcs)];
  for (const trait of ['"requestMs":6000', '"misses":0.1', "loses power with its BMC"])
    expect([older.includes(trait), newest.includes(trait)], trait).toEqual([false, true]);
});

test.for([
  ["takes 6 s for a request", slowest],
  ["takes 2.5 s for a request, and misses one call in ten", { requestMs: 2500, misses: 0.1 }],
])("in the settled phase, a machine whose BMC %s is recovered in the predicted time", async ([, traits]) => {
  const history = lasting(2, [], { ...siteWith(traits), settled: { happenings: [], machine: "worker-1" } });
  const { settled, story, violations } = await simulate(history, { settles: false });
  expect(violations, story.join("\n")).toEqual([]);
  expect(settled).toEqual({ predicted: "recover", matches: true, isTimed: true });
  expect(story.join("\n")).toContain(`(${traits.requestMs} ms a request`);
});

test("the slow BMCs of three hung control planes do not restart their grace periods", async () => {
  const site = { machines: 6, timing: true, quorumLoss: true, bmcs: { "cp-1": slowest, "cp-2": slowest, "cp-3": slowest } };
  const { story, violations } = await simulate(lasting(28, [happening(600, "control planes hang", "cp-1", 20, 3)], site), {
    settles: false,
  });
  const told = story.join("\n");
  expect(violations, told).toEqual([]);
  expect(told).toMatch(/quorum-lost \w+: finished ok/);
  expect(told).not.toContain("has not been silent for its grace period");
});

test.each([4, 5, 14])("a reset time that is missed twice in a row costs no second grace period (seed %i)", async (seed) => {
  const site = { ...siteWith({ misses: 0.1, seed }), machines: 4, slowBoots: true, pace: "leases" };
  const { story } = await simulate(lasting(8, [happening(120, "hangs", "worker-1")], site), { settles: false });
  expect(story.join("\n")).toContain('intent "power off"');
});

test("a machine that has lost power with its BMC is reported, and serves without a power cycle once the power is back", async () => {
  const happenings = [happening(120, "loses power with its BMC", "worker-1", 2400)];
  const history = lasting(45, happenings, { ...siteWith({ requestMs: 2500 }), predictions: true });
  const { acts, story, violations } = await simulate(history);
  expect({ acts, violations }, story.join("\n")).toEqual({ acts: 0, violations: [] });
});

test("the judge finds a built-in probe that hangs until its backstop", async () => {
  const handler = ({ step }) => step.until("probe", () => new Promise(() => undefined), { every: "5s", within: "1h" });
  const functions = (all) => all.map((spec) => (spec.id === "node-lost" ? { ...spec, handler } : spec));
  const history = lasting(10, [happening(120, "hangs", "worker-1")], { machines: 6 });
  const { violations } = await simulate(history, { only: noBackstopIsReached, sabotage: { functions }, settles: false });
  expect(violations).toMatchObject([{ what: expect.stringContaining("a step of node-lost had no result in 5m") }]);
});
