import { expect, test } from "vitest";
import { breakSystem, cluster, endOf, inService, leftDisarmed, rebuilt, story } from "../clusters.ts";

const iso = "http://10.0.10.2:7481/assets/metal-amd64.iso";

test("network first in the firmware's boot order: no override is set, and the boot script does the rest", async () => {
  const rig = await cluster();
  rig.world.netboot.ways.set("gpu-02", { by: "first" });
  const { run, status } = await rebuilt(rig);
  expect(status).toBe("ok");
  expect(rig.box.writes.map(({ verb }) => verb)).toEqual(["force-off", "power-on"]);
  expect(await story(rig, run)).not.toContain("+ boot-override");
  await inService(rig);
});

test("UEFI HTTP boot: the override contains the address to boot from", async () => {
  const rig = await cluster();
  rig.world.netboot.ways.set("gpu-02", { by: "http", uri: "http://10.0.10.2:7481/efi/snponly.efi" });
  expect((await rebuilt(rig)).status).toBe("ok");
  expect(rig.box.did).toMatchObject({ on: 1, off: 1, wipe: 1, install: 1 });
  await inService(rig);
});

test("virtual media: the machine wipes itself, boots the image, is checked again and gets its configuration", async () => {
  const rig = await cluster();
  rig.world.netboot.ways.set("gpu-02", { by: "media", uri: iso });
  const { run, status } = await rebuilt(rig);
  expect(status).toBe("ok");
  expect(rig.box.did).toMatchObject({ reset: 1, off: 1, on: 1, apply: 1, wipe: 1, install: 1 });
  const steps = await story(rig, run);
  expect(steps).not.toContain("+ arm");
  expect(steps.slice(steps.indexOf("wipe its system disk: os-reset"), steps.indexOf("it answers as ours"))).toEqual([
    "wipe its system disk: os-reset",
    "let it be off long enough",
    "+ boot-override",
    "send it to the image: boot-once",
    "power on: power-on",
    "it waits in maintenance",
    "read its disks in maintenance",
    "hand it its configuration: configure",
  ]);
  await inService(rig);
});

test("virtual media: a machine that does not answer cannot be wiped this way, and an installed system stops the image", async () => {
  const rig = await cluster();
  rig.world.netboot.ways.set("gpu-02", { by: "media", uri: iso });
  await breakSystem(rig);
  const { status, reason } = await rebuilt(rig);
  expect(status).toBe("failed");
  expect(reason).toContain("The image stops if Talos is already installed");
  expect(rig.box.did).toMatchObject({ wipe: 0, install: 0, apply: 0 });
  await leftDisarmed(rig, "does not wait for a configuration");
});

test("virtual media: a configuration that the machine refuses is not sent again and again", async () => {
  const rig = await cluster();
  rig.world.netboot.ways.set("gpu-02", { by: "media", uri: iso });
  const run = await rig.say("rebuild-requested", { machine: "gpu-02" });
  await rig.answer(run, true);
  await rig.until("it is wiped", () => rig.box.did.wipe === 1);
  rig.box.system.faults.refusesConfig = "unknown keys";
  const { status, reason } = await endOf(rig, run);
  expect([status, reason]).toEqual(["refused", expect.stringContaining("unknown keys")]);
  expect(rig.box.did.apply).toBe(0);
  await leftDisarmed(rig, "unknown keys");
});
