import { expect, test } from "vitest";
import { lastOf, type Rig, rack, seenToGo, shows, startRig, untouched } from "../rig.ts";

const hint = (rig: Rig) => rig.say("node-lost", { machine: "gpu-02" }, { origin: "external" });

test("a loss reported by another program waits until Lightsout has seen the machine disappear itself, and is then fenced", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  box.hang();
  await rig.clock.sleep(60_000);
  const run = await hint(rig);
  await shows(rig, run, "Lightsout has not detected the failure itself yet");
  await rig.clock.sleep(6 * 3_600_000);
  expect(box.did).toEqual(untouched);
  await seenToGo(rig);
  expect(await rig.ended(run)).toBe("ok");
  expect(box.writes.map((write) => write.verb)).toEqual(["force-off", "power-on"]);
});

test("a loss reported by another program: an earlier incident that has ended does not count", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  await seenToGo(rig);
  await rig.runtime.incidents.close("gpu-02", rig.clock.now());
  box.hang();
  await rig.clock.sleep(60_000);
  await shows(rig, await hint(rig), "has not detected the failure itself yet");
  await rig.clock.sleep(3_600_000);
  expect(box.did).toEqual(untouched);
});

test("a loss reported by another program: the incident of another machine does not count", async () => {
  const rig = await startRig({ machines: rack });
  rig.world.machine("gpu-02").hang();
  await rig.clock.sleep(60_000);
  await seenToGo(rig, "gpu-03");
  await shows(rig, await hint(rig), "has not detected the failure itself yet");
  expect(rig.world.machine("gpu-02").did).toEqual(untouched);
});

test("a loss reported by another program is refused if the Node is Ready", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  box.isolate();
  await rig.clock.sleep(60_000);
  const run = await hint(rig);
  await shows(rig, run, "has not detected the failure itself yet");
  box.isolate(false);
  expect(await rig.ended(run)).toBe("refused");
  expect(await lastOf(rig, run)).toContain("Node gpu-02 is Ready: there is nothing to recover");
  expect(box.did).toEqual(untouched);
});

test("a loss reported by another program: a machine that was broken before Lightsout watched it is not recovered", async () => {
  const rig = await startRig({ machines: rack, watch: true, patience: "10m" });
  const box = rig.world.machine("gpu-02");
  box.hang();
  await rig.clock.sleep(120_000);
  expect(await rig.runtime.incidents.of("gpu-02")).toBeUndefined();
  await hint(rig);
  await rig.clock.sleep(3_600_000);
  expect(await rig.runtime.incidents.of("gpu-02")).toBeUndefined();
  expect(box.did).toEqual(untouched);
});
