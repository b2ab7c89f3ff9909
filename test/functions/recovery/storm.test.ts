import { expect, test } from "vitest";
import { createStorms } from "#events";
import { lost, rack, shows, startRig, untouched } from "../rig.ts";

test("many nodes that seem lost because of a network partition: no recovery starts, and no power is cut afterwards", async () => {
  const rig = await startRig({ machines: rack, watch: true });
  await rig.clock.sleep(120_000);
  const cut = rack.slice(0, 6).map((name) => rig.world.machine(name));
  for (const box of cut) box.isolate();
  await rig.until("all are missed", async () => (await Array.fromAsync(rig.worker.runs.newest())).length === 6);
  const [first] = await rig.runsOf("gpu-01");
  await shows(rig, first?.run ?? "", "Check the network");
  await rig.clock.sleep(600_000);
  for (const box of cut) box.isolate(false);
  await rig.clock.sleep(7_200_000);
  for (const box of cut) expect(box.did).toEqual(untouched);
  for (const run of await Array.fromAsync(rig.worker.runs.newest())) expect(run).toMatchObject({ status: "finished" });
  expect((await rig.runsOf("gpu-01")).at(-1)?.reason).toContain("there is nothing to recover");
});

test("a machine that really died during a partition is recovered after the storm", async () => {
  const rig = await startRig({ machines: rack, watch: true });
  await rig.clock.sleep(120_000);
  const cut = rack.slice(0, 6).map((name) => rig.world.machine(name));
  for (const box of cut) box.isolate();
  await rig.clock.sleep(300_000);
  for (const box of cut) box.isolate(false);
  rig.world.machine("gpu-03").hang();
  await rig.clock.sleep(7_200_000);
  expect(cut.map((box) => box.writes.length)).toEqual([0, 0, 2, 0, 0, 0]);
});

test("two lost machines behind one switch are a storm, even if the fleet would allow two", async () => {
  const machines = rack.map((name, index) => ({ name, domains: index < 4 ? ["switch-1"] : ["switch-2"] }));
  const rig = await startRig({ machines, watch: true });
  await rig.clock.sleep(120_000);
  for (const name of ["gpu-01", "gpu-02"]) rig.world.machine(name).isolate();
  await rig.until("both are missed", async () => (await Array.fromAsync(rig.worker.runs.newest())).length === 2);
  const [run] = await rig.runsOf("gpu-01");
  await shows(rig, run?.run ?? "", "too many machines in switch-1 stopped responding at once");
  expect(rig.world.machine("gpu-01").writes).toEqual([]);
});

test("a machine that came back while its incident waited for hours is not touched", async () => {
  const rig = await startRig({ machines: rack, watch: true });
  await rig.clock.sleep(120_000);
  await rig.say("freeze-requested", { reason: "moving racks" });
  const box = rig.world.machine("gpu-02");
  box.isolate();
  await rig.until("it is missed", async () => (await rig.runsOf("gpu-02")).length > 0);
  const [run] = await rig.runsOf("gpu-02");
  await shows(rig, run?.run ?? "", "frozen by alice: moving racks");
  await rig.clock.sleep(6 * 3_600_000);
  box.isolate(false);
  await rig.clock.sleep(60_000);
  await rig.say("freeze-released", {});
  expect(await rig.ended(run?.run ?? "")).toBe("refused");
  expect(box.did).toEqual(untouched);
});

test("a machine that is still lost after its incident waited for hours is recovered when the freeze ends", async () => {
  const rig = await startRig({ machines: rack, watch: true });
  await rig.clock.sleep(120_000);
  await rig.say("freeze-requested", { reason: "moving racks" });
  rig.world.machine("gpu-02").hang();
  await rig.clock.sleep(6 * 3_600_000);
  expect(rig.world.machine("gpu-02").did).toEqual(untouched);
  await rig.say("freeze-released", {});
  const [run] = await rig.runsOf("gpu-02");
  expect(await rig.ended(run?.run ?? "")).toBe("ok");
  expect(await rig.runsOf("gpu-02")).toHaveLength(1);
});

test("a run that was held checks the machine again, and waits if it shows a sign of life", async () => {
  const rig = await startRig({ machines: rack });
  await rig.say("freeze-requested", { reason: "moving racks" });
  const box = rig.world.machine("gpu-02");
  const run = await lost(rig);
  await shows(rig, run, "frozen by alice");
  box.bmc.activity = { firmwareUpdate: true, raw: "updating BIOS" };
  await rig.say("freeze-released", {});
  await shows(rig, run, "a firmware update is running: updating BIOS");
  await rig.clock.sleep(600_000);
  expect(box.writes).toEqual([]);
  box.bmc.activity = { firmwareUpdate: false, raw: "idle" };
  expect(await rig.ended(run)).toBe("ok");
});

test("a worker that was started after a storm began holds recoveries back too, until the ten minutes are over", async () => {
  const rig = await startRig({ machines: rack });
  const at = new Date(rig.clock.now()).toISOString();
  await createStorms(rig.runtime.store).change(() => [{ group: "the fleet", since: at, calm: at }]);
  const run = await lost(rig);
  await shows(rig, run, "too many machines in the fleet stopped responding at once");
  await rig.clock.sleep(480_000);
  expect(rig.world.machine("gpu-02").did).toEqual(untouched);
  expect(await rig.ended(run)).toBe("ok");
});

test("machines that a person has taken out of service do not count towards a storm", async () => {
  const rig = await startRig({ machines: rack, watch: true });
  await rig.clock.sleep(120_000);
  const gone = ["gpu-01", "gpu-02", "gpu-03"];
  for (const name of gone) rig.world.machine(name).hang();
  await rig.until("all are missed", async () => (await Array.fromAsync(rig.worker.runs.newest())).length === 3);
  const [run] = await rig.runsOf("gpu-03");
  await shows(rig, run?.run ?? "", "too many machines in the fleet stopped responding at once");
  for (const name of gone.slice(0, 2)) await rig.say("hold-requested", { scope: "machine", name, reason: "out of service" });
  expect(await rig.ended(run?.run ?? "")).toBe("ok");
  expect(rig.world.machine("gpu-01").did).toEqual(untouched);
});

test("machines that lost their mains power are not a storm, and those that are meant to be on are switched on again", async () => {
  const rig = await startRig({ machines: rack.map((name) => ({ name, foundOff: "power-on" as const })), watch: true });
  const { world } = rig;
  await rig.clock.sleep(180_000);
  const dark = rack.slice(0, 4).map((name) => world.machine(name));
  for (const box of dark) {
    box.press("off");
    box.bmc.log = [{ at: new Date(rig.clock.now()).toISOString(), severity: "critical", message: "AC lost", power: "ac-lost" }];
  }
  await rig.until("all serve again", () => dark.every((box) => box.isReady()), 2 * 3_600_000);
  for (const box of dark) expect(box.writes.map(({ verb }) => verb)).toEqual(["power-on"]);
});

test("silent Wake-on-LAN machines count for a storm: they are woken, and their neighbour behind the dead switch is not cut", async () => {
  const machines = rack.map((name, index) => (index < 3 ? { name, switchedBy: "wol" as const, foundOff: "power-on" as const } : { name }));
  const rig = await startRig({ machines, watch: true });
  const { world } = rig;
  await rig.clock.sleep(180_000);
  for (const name of rack.slice(0, 4)) world.machine(name).isolate();
  await rig.clock.sleep(3_600_000);
  expect(world.machine("gpu-04").did).toEqual(untouched);
  expect((await rig.runsOf("gpu-04")).at(-1)?.reason).toContain("Check the network");
  expect(world.machine("gpu-01").writes.map(({ verb }) => verb)).toContain("power-on");
});
