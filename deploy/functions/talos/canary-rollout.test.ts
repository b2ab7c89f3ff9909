import assert from "node:assert/strict";
import { test } from "node:test";
import { createFakeTime, createFakeWorld, testRun } from "lightsout/testing";
import handler from "./canary-rollout.ts";

const machines = ["worker-01", "worker-02", "worker-03"];
const data = { machine: "worker-01", version: "v1.14.0" };

test("canary-rollout upgrades every machine", async () => {
  const time = createFakeTime();
  const world = createFakeWorld(time.clock(), { machines });
  const run = await testRun(handler, { data, ports: { ...world.ports }, time, approve: true });

  assert.equal(run.status, "ok", run.lines.join("\n"));
  for (const { system } of world.machines()) assert.equal(system.running?.version, "v1.14.0");
});

test("canary-rollout stops if the canary rolls back", async () => {
  const time = createFakeTime();
  const world = createFakeWorld(time.clock(), { machines });
  world.machine("worker-01").system.faults.badVersions.set("v1.14.0", "crashes");
  const run = await testRun(handler, { data, ports: { ...world.ports }, time, approve: true });

  assert.equal(run.status, "failed", run.lines.join("\n"));
  assert.equal(world.machine("worker-02").did.upgrade, 0);
});
