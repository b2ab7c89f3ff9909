import assert from "node:assert/strict";
import { test } from "node:test";
import { createFakeTime, createFakeWorld, testRun } from "lightsout/testing";
import handler from "./nic-stuck.ts";

test("nic-stuck restarts the machine once and reports it", async () => {
  const time = createFakeTime();
  const world = createFakeWorld(time.clock(), { machines: ["worker-01", "worker-02"] });
  const data = { machine: "worker-01" };
  const run = await testRun(handler, { data, ports: { ...world.ports }, time });

  assert.equal(run.status, "ok", run.lines.join("\n"));
  assert.equal(world.machine("worker-01").did.on, 1);
  assert.deepEqual(run.messages, ["worker-01 was restarted and is back in service"]);
});
