import { expect, test } from "vitest";
import bootstrap from "#functions/install/bootstrap.ts";
import etcdBootstrap from "#functions/install/etcd-bootstrap.ts";
import install from "#functions/install/install.ts";
import { cluster, endOf } from "../clusters.ts";
import { question, questions } from "../reload.ts";
import { startRig } from "../rig.ts";

/** A rebuild that a person has agreed to. Its machine is off, and for an hour a freeze has kept it from being wiped. */
async function frozenBeforeWipe() {
  const rig = await cluster();
  const run = await rig.say("rebuild-requested", { machine: "gpu-02" });
  await rig.answer(run, true);
  await rig.until("it is off", () => rig.box.power() === "off");
  await rig.say("freeze-requested", { reason: "storm" });
  await rig.clock.sleep(3_600_000);
  return { rig, run };
}

test("another machine that gets the name while the wipe waits is not wiped", async () => {
  const { rig, run } = await frozenBeforeWipe();
  Object.assign(rig.box.facts, { uuid: "4c4c4544-0077-4a10-8051-c7c04f5a3277", serial: "SN-OTHER" });
  await rig.say("freeze-released", {});
  const { status, reason } = await endOf(rig, run);
  expect.soft(rig.box.did.wipe, "wiped").toBe(0);
  expect([status, reason]).toEqual(["refused", expect.stringContaining("SN-OTHER")]);
});

test("another disk that is declared while the wipe waits: nothing is wiped", async () => {
  const { rig, run } = await frozenBeforeWipe();
  rig.box.system.disks.push({ device: "/dev/sda", serial: "S-new", size: 4e12, found: [], system: false });
  rig.world.configs.declare("gpu-02", { disk: { serial: "S-new" } });
  await rig.say("freeze-released", {});
  const { status } = await endOf(rig, run);
  expect.soft(rig.box.did.wipe, "wiped").toBe(0);
  expect(status).toBe("refused");
  expect(rig.world.violations()).toEqual([]);
});

test.each(["pxe", "media"] as const)("%s: a disk that Ceph takes into use while the last check is hours old is not wiped", async (by) => {
  const rig = await cluster();
  const { configs, netboot } = rig.world;
  if (by === "media") netboot.ways.set("gpu-02", { by, uri: "http://10.0.10.2:7481/assets/metal.iso" });
  const { problems } = configs;
  let asked = 0;
  Object.assign(configs, {
    async problems(machine: string) {
      if (rig.box.did.drain > 0) asked += 1;
      // The freeze begins during the first check after the drain.
      if (asked === 1) await rig.say("freeze-requested", { reason: "storm" });
      return problems(machine);
    },
  });
  const run = await rig.say("rebuild-requested", { machine: "gpu-02" });
  await rig.answer(run, true);
  await rig.until("the last check is over", () => asked >= 2);
  await rig.clock.sleep(3_600_000);
  expect(rig.box.did).toMatchObject({ drain: 1, off: 0, reset: 0, wipe: 0 });
  rig.box.system.disks[0]?.found.push("bluestore");
  await rig.say("freeze-released", {});
  await endOf(rig, run);
  expect.soft(rig.world.violations()).toEqual([]);
  expect(rig.box.did.wipe).toBe(0);
});

test("install: another disk, machine or version that is declared while the question is open is asked about", async () => {
  for (const change of ["disk", "machine", "version"] as const) {
    const rig = await cluster({ functions: [install], worker: { blank: true } });
    const run = await rig.say("install-requested", { machine: "gpu-02" });
    await question(rig, run);
    if (change === "disk") {
      rig.box.system.disks.push({ device: "/dev/sda", serial: "S-new", size: 4e12, found: [], system: false });
      rig.world.configs.declare("gpu-02", { disk: { serial: "S-new" } });
    } else if (change === "machine") Object.assign(rig.box.facts, { serial: "SN-OTHER" });
    else rig.world.configs.declare("gpu-02", { version: "v1.14.0" });
    await rig.answer(run, true);
    await rig.until("it asks again", async () => (await questions(rig, run)).length === 2);
    await rig.answer(run, false);
    expect(await endOf(rig, run)).toMatchObject({ status: "denied" });
    expect(rig.box.did, change).toMatchObject({ apply: 0, install: 0 });
    expect.soft(rig.box.did.on, `${change}: power was switched for nothing`).toBe(0);
  }
});

test.each(["disk", "machine", "version"] as const)(
  "bootstrap: another %s that is declared after the approval is not installed without a question",
  async (what) => {
    const machines = [
      { name: "cp-01", role: "control-plane" as const, blank: true },
      { name: "gpu-01", blank: true },
    ];
    const rig = await startRig({ machines, etcd: true, functions: [bootstrap, install, etcdBootstrap] });
    const run = await rig.say("bootstrap-requested", {});
    await rig.answer(run, true);
    await rig.until("it installs the first", () => rig.world.machine("cp-01").power() === "on");
    const box = rig.world.machine("gpu-01");
    if (what === "disk") {
      box.system.disks.push({ device: "/dev/sda", serial: "S-new", size: 4e12, found: [], system: false });
      rig.world.configs.declare("gpu-01", { disk: { serial: "S-new" } });
    } else if (what === "machine") Object.assign(box.facts, { uuid: "4c4c4544-0077-4a10-8051-c7c04f5a3277", serial: "SN-OTHER" });
    else rig.world.configs.declare("gpu-01", { version: "v1.14.0" });
    await rig.until("it is installed, or asks", async () => {
      const [child] = await rig.runsOf("gpu-01");
      return child?.status === "asking" || child?.status === "finished" || box.did.install > 0;
    });
    const [child] = await rig.runsOf("gpu-01");
    expect([child?.status, box.did.install]).toEqual(["asking", 0]);
  },
);

test.each(["disk", "machine", "Ceph on the disk"] as const)(
  "another %s between the last reading and the configuration is not installed on",
  async (what) => {
    const rig = await cluster();
    const run = await rig.say("rebuild-requested", { machine: "gpu-02" });
    await rig.answer(run, true);
    await rig.until("its Talos has started", async () => (await rig.world.netboot.arms.of("gpu-02"))?.talos !== undefined);
    await rig.say("freeze-requested", { reason: "storm" });
    await rig.until("its disks were read", async () =>
      (await rig.journal(run)).some((entry) => entry.is === "done" && entry.step === "read its disks in maintenance"),
    );
    await rig.clock.sleep(600_000);
    if (what === "disk") {
      rig.box.system.disks.push({ device: "/dev/sda", serial: "S-new", size: 4e12, found: [], system: false });
      rig.world.configs.declare("gpu-02", { disk: { serial: "S-new" } });
    } else if (what === "machine") Object.assign(rig.box.facts, { serial: "SN-OTHER" });
    else rig.box.system.disks[0]?.found.push("bluestore");
    await rig.say("freeze-released", {});
    expect(await endOf(rig, run)).toMatchObject({ status: "refused" });
    await rig.clock.sleep(600_000);
    expect(rig.world.violations()).toEqual([]);
    expect(rig.box.did).toMatchObject({ apply: 0, install: 0 });
  },
);
