import { expect, test } from "vitest";
import { needsFence } from "./evictions.ts";
import { happening } from "./kept.ts";
import { simulate } from "./simulation.ts";

const happenings = [happening(200, "the pods of Deployments arrive", "worker-1"), happening(240, "is cut off", "worker-1", 45)];
const history = { seed: 1, days: 0.005, machines: 6, processes: 2, evicts: true, pace: "leases", happenings } as const;

test("two instances evict a stateless pod once, and uncordon the machine when it returns", async () => {
  const { story, violations } = await simulate(history, { settles: false });
  const ends = story.filter((line) => /(evict-early|end-eviction).*finished/.test(line));
  expect([ends, violations], story.join("\n")).toEqual([
    [expect.stringContaining("evict-early"), expect.stringContaining("end-eviction")],
    [],
  ]);
});

test("an eviction that overlooks a claim is found", async () => {
  const overlookingClaims = (spec) => ({
    ...spec,
    handler({ ports, ...context }) {
      const podsWithOwners = async (machine) => (await ports.cluster.podsWithOwners(machine)).map((pod) => ({ ...pod, hasStorage: false }));
      return spec.handler({ ...context, ports: { ...ports, cluster: { ...ports.cluster, podsWithOwners } } });
    },
  });
  const functions = (all) => all.map((spec) => (spec.id === "evict-early" ? overlookingClaims(spec) : spec));
  const { violations } = await simulate(history, { sabotage: { functions }, only: needsFence, settles: false });
  expect(violations).toMatchObject([{ invariant: needsFence, what: expect.stringContaining("wiki-of-worker-1") }]);
});
