import { assert, expect, test } from "vitest";
import type { Scheduling } from "#adapters/scheduling/port.ts";
import { createMemoryStore } from "#events";
import { createFakeTime, createFakeWorld, createIncarnation } from "#functions/testing/mod.ts";

function start() {
  const clock = createFakeTime().clock();
  const world = createFakeWorld(clock, { machines: [{ name: "a", gpus: 2 }, "b"] });
  const life = createIncarnation({ store: createMemoryStore({ clock }), ports: { ...world.ports }, clock, onPoint: () => undefined });
  const { scheduling } = life.ports as { scheduling: Scheduling };
  return { ...world, clock, scheduling, cluster: world.ports.cluster, a: world.machine("a") };
}

test("a worker sees pods bind, wait and be evicted, and hears only of changes", async () => {
  const { scheduling, workloads, clock, cluster, a, api } = start();
  let told = 0;
  const stop = await scheduling.watch(() => told++);
  const template = scheduling.seen()?.nodes.get("a")?.template;
  workloads.set("train", { replicas: 3, gpus: 1 });
  const seen = scheduling.seen();
  expect(seen?.pending).toMatchObject([{ name: "default/train-2", workload: "default/Deployment/train" }]);
  expect(seen?.nodes.get("a")?.template).toBe(template);
  expect(workloads.running("train")).toEqual(["a", "a"]);
  expect(scheduling.selects("true", { driver: "d", name: "n", attributes: {}, capacity: {} })).toBe(false);
  await clock.sleep(30_000);
  expect([told, scheduling.seen() === seen]).toEqual([2, true]);
  a.node.unschedulable = true;
  await cluster.drain("a", { deadlineMs: 60_000 });
  await clock.sleep(2000);
  expect(scheduling.seen()?.pending).toHaveLength(3);
  workloads.set("train", { replicas: 0 });
  workloads.set("odd", { replicas: 1, neverSchedules: true });
  expect(workloads.pending()).toEqual(["default/odd-0"]);
  api.reachable = false;
  expect(scheduling.seen()).toBeUndefined();
  await expect(scheduling.saveNode("a")).rejects.toThrow("connection refused");
  await stop();
});

test.each([true, false])("a Node keeps its cordon only if it is restored before the boot: %s", async (early) => {
  const { scheduling, workloads, clock, cluster, a } = start();
  workloads.set("train", { replicas: 1, gpus: 1 });
  Object.assign(a.node, { unschedulable: true, labels: { rack: "1" } });
  const saved = await scheduling.saveNode("a");
  assert(saved);
  a.press("off");
  await scheduling.deleteNode("a", saved);
  expect([await cluster.node("a"), a.node.labels, workloads.pending()]).toEqual([undefined, {}, ["default/train-0"]]);
  if (early) {
    await scheduling.restoreNode("a", saved);
    expect(await cluster.node("a")).toMatchObject({ ready: "unknown", bootID: "", gpus: { allocatable: 0 } });
  }
  a.press("on");
  await clock.sleep(300_000);
  await scheduling.restoreNode("a", saved);
  await scheduling.deleteNode("a", saved);
  expect(await cluster.node("a")).toMatchObject({ ready: "true", unschedulable: early, labels: { rack: "1" } });
  expect(workloads.running("train")).toEqual(early ? [] : ["a"]);
});
