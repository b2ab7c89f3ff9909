import { expect, test } from "vitest";
import { lastOf, lost, rack, stalled, startRig } from "../rig.ts";

test("timeout: no second protocol is tried and no second request is sent", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  box.bmc.losesAnswers = true;
  box.bmc.silentAfterMs = 10 * 60_000;
  const run = await lost(rig);
  expect(await rig.ended(run)).toBe("parked");
  expect(await lastOf(rig, run)).toContain("it is unknown whether force-off happened");
  await rig.clock.sleep(3_600_000);
  expect(box.writes).toHaveLength(1);
  expect(box.did.taint).toBe(0);
});

test("timeout: a request whose answer was lost is not repeated: the machine's state decides", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  box.bmc.losesAnswers = true;
  expect(await rig.ended(await lost(rig))).toBe("ok");
  expect(box.writes.map((write) => write.verb)).toEqual(["force-off", "power-on"]);
});

test("HTTP 400 or 409 because the machine is already off: the state decides, and nothing is sent again", async () => {
  const { DeviceError } = await import("#events");
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  rig.world.ports.power.of("gpu-02").off = async (permit) => {
    await permit.gate();
    box.press("off");
    const about = { target: "gpu-02", operation: permit.verb, effect: "none" } as const;
    throw new DeviceError("LO_BMC_REFUSED", about, "HTTP 409: the system is off already");
  };
  const run = await lost(rig);
  expect(await rig.ended(run)).toBe("ok");
  const lines = await rig.lines(run);
  expect(lines).toContain('outcome "power off" not-done: gpu-02: force-off: HTTP 409: the system is off already');
  expect(lines).toContain('outcome "power off" done: power Off');
  expect(lines.filter((line) => line.startsWith('intent "power off"'))).toHaveLength(1);
  expect(box.writes.map((write) => write.verb)).toEqual(["power-on"]);
});

test("a BMC that reports success before the machine is off: power-on is sent only after the BMC reports off", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  box.bmc.latencyMs = 45_000;
  const run = await rig.say("power-cycle", { machine: "gpu-02", hard: true });
  expect(await rig.ended(run)).toBe("ok");
  const [off, on] = box.writes;
  expect((on?.at ?? 0) - (off?.at ?? 0)).toBeGreaterThanOrEqual(45_000);
  expect(box.did).toMatchObject({ off: 1, on: 1 });
});

test.each([
  [8000, "10s"],
  [25_000, "30s"],
])("a slow BMC that reports Off %i ms early: with an offFor of %s, the taint comes after the power is gone", async (earlyMs, offFor) => {
  const rig = await startRig({ machines: rack.map((name) => ({ name, offFor })) });
  const box = rig.world.machine("gpu-02");
  Object.assign(box.bmc, { reportsEarly: true, earlyMs, latencyMs: 25_000 });
  expect(await rig.ended(await lost(rig))).toBe("ok");
  expect([box.did.taint, rig.world.violations()]).toEqual([1, []]);
});

test("transitional power states do not count as off", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  Object.assign(box.bmc, { transitional: true, latencyMs: 30_000 });
  const run = await lost(rig);
  expect(await rig.ended(run)).toBe("ok");
  expect(box.writes).toHaveLength(2);
  expect(rig.world.violations()).toEqual([]);
});

test("a BMC that reports no power state: nothing is sent, and the recovery stalls", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  box.bmc.reads = { state: "unknown", raw: "null" };
  const run = await lost(rig);
  expect(await stalled(rig, run)).toContain("null");
  expect(box.writes).toEqual([]);
  expect(box.did.taint).toBe(0);
});

test("a BMC that stops answering after the power-off: the run waits for it, and taints only after it reports off again", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  const run = await lost(rig);
  await rig.until("it is off", () => box.did.off === 1);
  await rig.clock.sleep(3000);
  box.bmc.silent = true;
  await rig.clock.sleep(60_000);
  expect(box.did.taint).toBe(0);
  box.bmc.silent = false;
  expect(await rig.ended(run)).toBe("ok");
  expect(box.did).toMatchObject({ off: 1, on: 1, taint: 1 });
});
