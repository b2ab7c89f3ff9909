import { expect, test } from "vitest";
import endEviction from "#functions/recovery/end-eviction.ts";
import evictEarly from "#functions/recovery/evict-early.ts";
import { crashEverywhere, createFakeWorld } from "#functions/testing/mod.ts";
import { machine, notTheSameLookAgain } from "../../everywhere.ts";

const scenario = (data, prepare) => ({
  world(clock) {
    const world = createFakeWorld(clock, { machines: ["gpu-01", { name: machine, evictAfter: "30s" }] });
    prepare(world.machine(machine));
    return world;
  },
  ports: ({ ports }) => ({ ...ports }),
  data: { machine, ...data },
});

test("evict-early cordons once and evicts only the stateless pod, wherever the instance crashes", async () => {
  const silent = scenario({ lease: "renewal that got stuck" }, (box) => {
    box.pods = [
      { name: "web-0", owner: "ReplicaSet/web" },
      { name: "db-0", owner: "ReplicaSet/db", hasClaims: true },
    ];
    box.host.leaseStuck = true;
    box.hang();
  });
  const check = ({ status, world }) => {
    const { did, node, pods, writes } = world.machine(machine);
    expect([status, did.cordon, node.cordonedBy, writes]).toEqual(["ok", 1, "test/evict-early", []]);
    expect(pods.map(({ evicted }) => evicted)).toEqual([true, undefined]);
  };
  expect((await crashEverywhere(evictEarly, silent, check, { at: notTheSameLookAgain() })).length).toBeGreaterThan(20);
});

test.each([
  ["test/evict-early", false],
  ["test/another-run", true],
])("end-eviction and a cordon by %s, wherever the instance crashes: stays is %s", async (cordonedBy, stays) => {
  const back = scenario({}, ({ node }) => Object.assign(node, { unschedulable: true, cordonedBy }));
  const check = ({ status, world }) => expect([status, world.machine(machine).node.unschedulable]).toEqual(["ok", stays]);
  expect((await crashEverywhere(endEviction, back, check, { at: notTheSameLookAgain() })).length).toBeGreaterThan(5);
});
