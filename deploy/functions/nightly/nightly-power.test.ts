import assert from "node:assert/strict";
import { test } from "node:test";
import { createFakeTime, createFakeWorld, testRun } from "lightsout/testing";
import handler, { isEvening, machines } from "./nightly-power.ts";

const hours = Array.from({ length: 24 }, (_, hour) => new Date(Date.UTC(2026, 0, 1, hour)));
const ticks = hours.map((hour) => hour.toISOString());

test("nightly-power powers the machines off in the evening, and on in the morning", async () => {
  const time = createFakeTime();
  const world = createFakeWorld(time.clock(), { machines: [...machines, "always-on"] });
  const options = {
    ports: { ...world.ports },
    time,
    // The function only sends requests, so wait until they have been carried out.
    meanwhile: () => time.clock().sleep(10 * 60_000),
  };

  const evening = await testRun(handler, { ...options, data: { at: ticks.find(isEvening) } });
  assert.equal(evening.status, "ok", evening.lines.join("\n"));
  for (const name of machines) assert.equal(world.machine(name).power(), "off");

  const data = { at: ticks.find((at) => !isEvening(at)) };
  const morning = await testRun(handler, { ...options, data, store: evening.store });
  assert.equal(morning.status, "ok", morning.lines.join("\n"));
  for (const name of machines) assert.ok(world.machine(name).isReady());
});
