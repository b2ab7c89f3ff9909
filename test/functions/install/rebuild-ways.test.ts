import { expect, test } from "vitest";
import type { BootWay } from "#adapters/netboot/port.ts";
import type { Power } from "#adapters/power/port.ts";
import { UnsupportedError } from "#events";
import { breakSystem, cluster, endOf, inService, leftDisarmed, rebuilt, rebuiltUnasked, story } from "../clusters.ts";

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
  expect(steps).toContain("eject the image: boot-once");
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
  await leftDisarmed(rig, "did not reach maintenance mode");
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

const program = "http://10.0.10.2:7481/efi/snponly.efi";
const needsDhcp = async () => ({ needsDhcp: true });
const noDrive = () => Promise.reject(new UnsupportedError("gpu-02", "virtual-media", "no virtual CD drive"));

async function withBmc(way: BootWay, checkBoot: Power["checkBoot"]) {
  const rig = await cluster();
  rig.world.netboot.ways.set("gpu-02", way);
  const { power } = rig.world.ports;
  const { of } = power;
  power.of = (machine) => ({ ...of(machine), checkBoot });
  return rig;
}

test.for([
  ["does not accept a URL", { by: "http", uri: program }, needsDhcp],
  ["does not support UEFI HTTP boot", { by: "http", uri: program }, undefined],
  ["does not support virtual media", { by: "media", uri: iso }, undefined],
  ["no virtual CD drive", { by: "media", uri: iso }, noDrive],
] as const)("a rebuild is refused before the drain: %s", async ([reason, way, checkBoot]) => {
  const rig = await withBmc(way, checkBoot);
  expect(await rebuiltUnasked(rig)).toMatchObject({ status: "refused", reason: expect.stringContaining(reason) });
  expect(rig.box.writes).toEqual([]);
  expect(rig.box.node.unschedulable).toBe(false);
});

test("UEFI HTTP boot: a BMC need not take the URL if DHCP names it", async () => {
  const rig = await withBmc({ by: "http", uri: program, isInDhcp: true }, needsDhcp);
  expect((await rebuilt(rig)).status).toBe("ok");
});
