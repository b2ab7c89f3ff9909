import { expect, test } from "vitest";
import { defineFunction, defineMachineEvent } from "#functions/mod.ts";
import { rack, startRig } from "../rig.ts";
import { createSlowDevices } from "../slow-devices.ts";

const machine = "gpu-02";
const never = () => new Promise(() => undefined);

test.each([
  ["prepares its request", "on", () => true, 10_000],
  // The BMC may still carry out the request for a minute.
  ["observes the effect", "state", (box) => box.writes.length > 0, 70_000],
])("a hard power-off takes over from a run that hangs while it %s", async (_, call, isDue, withinMs) => {
  const rig = await startRig({ machines: rack.slice(0, 3) });
  const box = rig.world.machine(machine);
  const power = rig.world.ports.power.of(machine);
  const answer = power[call];
  power[call] = (...given) => {
    if (!isDue(box)) return answer(...given);
    power[call] = answer;
    return never();
  };
  box.press("off");
  const run = await rig.say("power-on-requested", { machine });
  await rig.until("it hangs", () => power[call] === answer);
  await rig.say("power-off-requested", { machine, hard: true });
  await rig.clock.sleep(withinMs + 2000);
  expect((await rig.summary(run))?.outcome?.status).toBe("superseded");
});

test("hanging probes do not keep other runs from their slots", async () => {
  const machines = Array.from({ length: 40 }, (_, index) => `worker-${index}`);
  const probed = new Set();
  const spec = defineFunction({ id: "probe", apiVersion: 2, on: defineMachineEvent("probe") }, async ({ event, step }) => {
    await step.until("wait", () => probed.add(event.data.machine) && never(), { every: "5s", within: "1m" });
  });
  const rig = await startRig({ machines, functions: [{ ...spec, hasBackstop: true }] });
  for (const machine of machines) await rig.say("probe", { machine }, { origin: "external" });
  await rig.clock.sleep(3000);
  expect(probed.size).toBe(32);
  await rig.clock.sleep(10_000);
  expect(probed.size).toBe(40);
});

test("a hard power cycle spares a machine that returns while the guards read its slow BMC", async () => {
  const rig = await startRig({ machines: rack.slice(0, 3), devices: createSlowDevices({ requestMs: 6000 }) });
  const box = rig.world.machine("gpu-02");
  box.hang();
  const run = await rig.say("power-cycle", { machine: box.name, hard: true });
  await rig.until("it is cordoned", () => box.node.unschedulable);
  box.host.bootMs = 10_000;
  box.panic(25_000);
  await rig.ended(run);
  expect([box.writes, box.isReady(), box.node.unschedulable]).toEqual([[], true, false]);
});
