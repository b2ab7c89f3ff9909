import { expect, test } from "vitest";
import { createFakeTime, createFakeWorld } from "#functions/testing/mod.ts";
import { rack, startRig } from "./rig.ts";
import { type Conditions, createSlowDevices, requestCounts } from "./slow-devices.ts";

function slowWorld(conditions: Conditions) {
  const clock = createFakeTime({ turns: 0 }).clock();
  const world = createFakeWorld(clock, { machines: ["a", "b"] });
  const devices = createSlowDevices(conditions);
  const endOf = (call: Promise<unknown>) => call.then(clock.mono, ({ code }) => `${code} at ${clock.mono()}`);
  return { ...devices.portsOf(world, clock), devices, endOf, world };
}

test("each BMC has its own speed, and serves one request at a time, those for display last", async () => {
  const { devices, endOf, power } = slowWorld({ requestMs: 1000 });
  devices.setBmc("b", { requestMs: 2000, requests: requestCounts.lenovo });
  const calls = [power.of("a", "to-show").state(), power.of("a").activity(), power.of("b").activity()];
  expect(await Promise.all(calls.map(endOf))).toEqual([5000, 4000, 12_000]);
  expect(devices.requestsTo("a")).toBe(5);
});

test("a dark BMC costs each caller a whole timeout, and a slow API its delay", async () => {
  const { cluster, endOf, power, world } = slowWorld({ apiMs: 2000 });
  world.machine("a").bmc.silent = true;
  const calls = [power.of("a").activity(), power.of("a").state(), cluster.node("a")];
  expect(await Promise.all(calls.map(endOf))).toEqual(["LO_BMC_TIMEOUT at 10000", "LO_BMC_TIMEOUT at 20000", 2000]);
});

test("the seed decides which calls are missed", async () => {
  const missedCalls = async (seed: number) => {
    const bmc = slowWorld({ misses: 0.1, seed }).power.of("a");
    const results = await Promise.allSettled(Array.from({ length: 500 }, () => bmc.state()));
    return results.flatMap(({ status }, index) => (status === "rejected" ? index : []));
  };
  const missed = await missedCalls(1);
  expect(missed.length / 500).toBeCloseTo(0.1, 1);
  expect(await missedCalls(1)).toEqual(missed);
  expect(await missedCalls(2)).not.toEqual(missed);
});

test("a rig acts through the slow devices", async () => {
  const devices = createSlowDevices({ requestMs: 2500 });
  const rig = await startRig({ machines: rack.slice(0, 3), devices });
  expect(await rig.ended(await rig.say("power-cycle", { machine: "gpu-02" }))).toBe("ok");
  expect(rig.world.machine("gpu-02").did).toMatchObject({ on: 1 });
  expect(devices.requestsTo("gpu-02")).toBeGreaterThan(4);
});
