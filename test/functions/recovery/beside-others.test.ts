import { expect, test } from "vitest";
import { bmc, minutes, startFirmwareSite } from "../firmware/site.ts";
import { lost, rack, startRig } from "../rig.ts";

const marks = {
  "a cordon": { unschedulable: true },
  "another controller's label": { labels: { "tuppr.home-operations.com/upgrading": "true" } },
};

test.each(Object.entries(marks))("with foundOff: power-on, a machine with %s is powered on only after approval", async (_, mark) => {
  const rig = await startRig({ machines: rack.map((name) => ({ name, foundOff: "power-on" as const })), watch: ["recovery"] });
  const box = rig.world.machine("gpu-02");
  await rig.clock.sleep(minutes);
  Object.assign(box.node, mark);
  box.press("off");
  box.bmc.log.push({ at: new Date(rig.clock.now()).toISOString(), message: "AC restored", power: "ac-restored" });
  await rig.clock.sleep(20 * minutes);
  expect(box.power()).toBe("off");
  await rig.answer((await rig.runsOf(box.name))[0].run, true);
  await rig.until("it is on", () => box.power() === "on", minutes);
});

test("a machine that can only be woken is not woken unasked in maintenance", async () => {
  const rig = await startRig({ machines: rack.map((name) => ({ name, switchedBy: "wol" as const, foundOff: "power-on" as const })) });
  const box = rig.world.machine("gpu-02");
  box.node.unschedulable = true;
  box.press("off");
  const run = await lost(rig);
  await rig.clock.sleep(20 * minutes);
  expect([box.power(), (await rig.summary(run))?.status]).toEqual(["off", "asking"]);
});

/** Three control planes. The first holds the control-plane slot, and keeps running while its BMC is flashed. */
async function whileFlashing() {
  const options = { names: ["w-01", "w-02", "w-03"], facts: { role: "control-plane" }, etcd: true, watch: ["recovery", "firmware"] };
  const { begin, box, rig, sent } = await startFirmwareSite({ bmc }, options);
  await rig.clock.sleep(minutes);
  box.firmware.flashMs = 15 * minutes;
  await begin({ machines: ["w-01"] });
  await rig.until("the upload", () => sent("flash") > 0);
  return { rig, holder: box, hung: rig.world.machine("w-02") };
}

test("a dead control plane is recovered while a run works on another that is up", async () => {
  const { hung, rig } = await whileFlashing();
  hung.hang();
  await rig.clock.sleep(10 * minutes);
  expect([hung.isReady(), hung.node.unschedulable, hung.did.off, rig.world.violations()]).toEqual([true, false, 1, []]);
});

test("it waits for that run if its own member still responds, or if the other does not", async () => {
  for (const answering of ["w-02", "w-03"]) {
    const { hung, rig } = await whileFlashing();
    const { etcd } = rig.ports.talos.of("w-02");
    const status = await etcd.status();
    if (answering === "w-02") etcd.status = async () => status;
    else rig.ports.talos.of("w-01").etcd.status = etcd.status;
    hung.hang();
    await rig.clock.sleep(8 * minutes);
    expect([hung.did.off, (await rig.runsOf("w-02")).at(-1)?.guard]).toEqual([0, "quorum"]);
  }
});
