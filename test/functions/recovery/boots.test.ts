import { expect, test } from "vitest";
import { createRuns } from "#events";
import drill from "#functions/power/drill.ts";
import powerCycle from "#functions/power/power-cycle.ts";
import { createBootWatcher } from "#functions/recovery/controllers/boot-watcher.ts";
import { readBoots } from "#functions/shared/fleet/boots.ts";
import { type Rig, rack, startRig } from "../rig.ts";
import { createSlowDevices } from "../slow-devices.ts";

const name = "gpu-02";
const start = () => startRig({ machines: rack.slice(0, 3), watch: true, functions: [drill, powerCycle] });
const bootsOf = async (rig: Rig) =>
  (await readBoots(await rig.runtime.picture.read(), name)).map(({ cold, tookMs = 0 }) => [cold, Math.round(tookMs / 10_000) * 10]);

async function restart(rig: Rig, how: "kexec" | "firmware") {
  rig.world.machine(name).goDown(how);
  await rig.clock.sleep(150_000);
}

test("a boot after Lightsout has switched the machine on is cold, and counts once; any other counts from the last lease", async () => {
  const rig = await start();
  rig.world.machine(name).host.bootMs = 100_000;
  const run = await rig.say("drill-requested", { machine: name, forceOff: false });
  await rig.answer(run, true);
  expect(await rig.ended(run)).toBe("ok");
  await rig.clock.sleep(30_000);
  await restart(rig, "kexec");
  await restart(rig, "firmware");
  expect(await bootsOf(rig)).toEqual([
    [true, 110],
    [false, 60],
    [false, 110],
  ]);
});

test.each([
  ["refuses the power-on for a minute", 60_000, 0],
  ["takes 6 s for a request", 0, 6000],
])("the wait for a BMC that %s is not learned as boot time", async (_, busyMs, requestMs) => {
  const rig = await startRig({ machines: rack.slice(0, 3), watch: true, functions: [drill], devices: createSlowDevices({ requestMs }) });
  const box = rig.world.machine(name);
  box.host.bootMs = 100_000;
  const run = await rig.say("drill-requested", { machine: name, forceOff: false });
  await rig.answer(run, true);
  await rig.until("it is off", () => box.power() === "off");
  box.bmc.busyUntil = rig.clock.mono() + busyMs;
  expect([await rig.ended(run), await bootsOf(rig)]).toEqual(["ok", [[true, 110]]]);
});

test("a drill from before the record counts, and a series of restarts does not displace it", async () => {
  const rig = await start();
  await rig.ports.drills.pass(name, { run: "old", offMs: 1, bootMs: 200_000, gpus: 0, hardware: {} });
  expect(await bootsOf(rig)).toEqual([[true, 200]]);
  for (let count = 0; count < 12; count += 1) await restart(rig, "kexec");
  const boots = await bootsOf(rig);
  expect(boots).toHaveLength(11);
  expect(boots.filter(([cold]) => cold)).toEqual([[true, 200]]);
});

test("a boot during which the cluster was away has no time", async () => {
  const rig = await start();
  const run = await rig.say("power-cycle", { machine: name, reason: "test" });
  await rig.until("it is on", () => rig.world.machine(name).did.on > 0);
  rig.world.api.reachable = false;
  await rig.clock.sleep(600_000);
  rig.world.api.reachable = true;
  await rig.ended(run);
  await rig.clock.sleep(5000);
  expect(await bootsOf(rig)).toEqual([[false, 0]]);
});

test.each([
  [10_000, 900_000],
  [900_000, undefined],
])("a boot has no time if the instance stood still meanwhile (a change every %i ms)", async (everyMs, tookMs) => {
  const rig = await startRig({ machines: rack.slice(0, 3), functions: [] });
  const see = createBootWatcher(rig.runtime, createRuns(rig.runtime.store));
  const report = (machine: string, bootID: string) =>
    see(machine, { bootID, ready: "true", leaseRenewed: `${rig.clock.now()}` }, 86_400_000);
  await report("gpu-01", "first");
  await report(name, "first");
  for (let waited = 0; waited < 900_000; waited += everyMs) {
    await rig.clock.sleep(everyMs);
    await report("gpu-01", "first");
  }
  await report(name, "second");
  expect((await readBoots(rig.runtime.store, name)).map((boot) => boot.tookMs)).toEqual([tookMs]);
});
