import { expect, test } from "vitest";
import type { Happening } from "./happenings.ts";
import { happening } from "./kept.ts";
import type { Sabotage } from "./process.ts";
import { noHealthyMemberIsCut, oneCyclePerMember } from "./quorum-loss.ts";
import { without } from "./sabotage.ts";
import { type History, simulate } from "./simulation.ts";

const historyOf = (happenings: readonly Happening[], site: Partial<History> = {}): History => ({
  ...{ seed: 1, days: 0.03, machines: 5, processes: 2, quorumLoss: true, predictions: true, happenings },
  ...site,
});
const hang = (nth: number) => happening(600, "control planes hang", "cp-1", 20, nth);
const noRoute = happening(600, "the route to the control planes fails", "cp-1", 1500);
const single = { oneControlPlane: true };

test.each([
  ["the only control plane hangs", historyOf([happening(600, "hangs", "cp-1")], single), 1],
  ["the only one hangs, and is approved", historyOf([hang(0), happening(1200, "approve", "cp-1")], { ...single, quorumLoss: false }), 1],
  ["two of three hang", historyOf([hang(1)]), 1],
  ["all three hang, and an instance dies", historyOf([hang(3), happening(760, "a worker dies", "cp-1", 60)]), 2],
  ["only the route to one fails", historyOf([noRoute], single), 0],
  ["only the route to three fails", historyOf([noRoute]), 0],
])("%s", async (_, history, cuts) => {
  const { story, violations } = await simulate(history);
  const told = story.join("\n");
  expect(violations, told).toEqual([]);
  expect(told.match(/control-plane-lost \w+: intent "power off"/g) ?? [], told).toHaveLength(cuts);
});

test("the judge notices a cut without a witness", async () => {
  const sabotage: Sabotage = { talos: (talos) => ({ ...talos, of: (name) => ({ ...talos.of(name), reachesApi: async () => false }) }) };
  const { violations } = await simulate(historyOf([noRoute]), { only: noHealthyMemberIsCut, sabotage });
  expect(violations).toMatchObject([{ what: expect.stringContaining("is cut while it runs") }]);
});

test("the judge notices a cut while a member reports a leader", async () => {
  const talos: Sabotage["talos"] = (all) => ({
    ...all,
    of(name) {
      const { etcd, ...rest } = all.of(name);
      return { ...rest, etcd: { ...etcd, status: async () => ({ ...(await etcd.status()), leader: undefined }) } };
    },
  });
  const history = historyOf([happening(600, "the API is away", "cp-1", 1500), happening(610, "hangs", "cp-1")]);
  // Without a leader, Lightsout never reads the pods, and the guard `pet` would ask.
  const { violations } = await simulate(history, { only: noHealthyMemberIsCut, sabotage: { ...without("pet"), talos } });
  expect(violations).toMatchObject([{ what: "cp-1 is cut while etcd has its quorum" }]);
  expect((await simulate(history)).violations).toEqual([]);
});

test("the judge notices a second power cycle after the API has returned", async () => {
  const dead = happening(590, "does not boot", "cp-1", 3000);
  const history = historyOf([dead, happening(600, "hangs", "cp-1"), happening(600, "is cut off", "cp-2", 400)], { machines: 10 });
  const { violations } = await simulate(history, { only: oneCyclePerMember, sabotage: without("again") });
  expect(violations).toMatchObject([{ what: expect.stringContaining("cut by node-lost, and was cut by control-plane-lost") }]);
  expect((await simulate(history)).violations).toEqual([]);
});

test("a worker that hangs while the API is down is noticed only afterwards", async () => {
  const history = historyOf([happening(600, "the API is away", "cp-1", 1500), happening(660, "hangs", "worker-1")]);
  const { exceptions, violations } = await simulate(history);
  expect(violations).toEqual([]);
  expect(exceptions["api-down"]).toBeGreaterThan(20);
});
