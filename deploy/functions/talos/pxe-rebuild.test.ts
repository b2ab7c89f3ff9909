import assert from "node:assert/strict";
import { test } from "node:test";
import { createFakeTime, createFakeWorld, testRun } from "lightsout/testing";
import handler from "./pxe-rebuild.ts";

async function rebuild(approve: boolean) {
  const time = createFakeTime();
  const world = createFakeWorld(time.clock(), { machines: ["worker-01", "worker-02"] });
  const data = { machine: "worker-01" };
  const run = await testRun(handler, { data, ports: { ...world.ports }, time, approve });
  return { run, did: world.machine("worker-01").did };
}

test("pxe-rebuild installs the machine once and reports it", async () => {
  const { run, did } = await rebuild(true);
  assert.equal(run.status, "ok", run.lines.join("\n"));
  assert.equal(did.install, 1);
  assert.deepEqual(run.messages, ["worker-01 was rebuilt and is back in service"]);
});

test("pxe-rebuild wipes nothing if you decline", async () => {
  const { run, did } = await rebuild(false);
  assert.equal(run.status, "denied", run.lines.join("\n"));
  assert.equal(did.wipe, 0);
  assert.match(run.messages.join(), /worker-01 was not rebuilt/);
});
