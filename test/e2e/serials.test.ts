import { expect, test } from "vitest";
import { examine, one } from "#test/config/commands/doctor/examined.ts";
import { boardSerialOf } from "#test/lab/redfish-resources.ts";
import { backInService, recovered, smallRack, startScene } from "./lab.ts";

// A file that has the serial of a Dell's board, while its firmware and its Talos report the service tag.

const board = boardSerialOf("SN-GPU");

test("the boot server knows the machine by its service tag, but by no other serial or uuid", async (context) => {
  const scene = await startScene(context, {
    change(config) {
      config.netboot = { listen: "127.0.0.1:0" };
      Object.assign(config.machines[0], { serial: board });
    },
  });
  const { identity, macs } = scene.host("gpu");
  const script = async (uuid, serial) =>
    (await fetch(`${scene.lightsout.bootUrl}/ipxe?uuid=${uuid}&serial=${serial}&mac=${macs[0]}`)).text();
  expect(await script(identity.uuid, "SN-GPU")).toContain("network boot is not enabled for gpu");
  expect(await script(identity.uuid, "SN-ELSE")).toContain("not a machine of the inventory");
  expect(await script("11111111-2222-4333-8444-555555555555", "SN-GPU")).toContain("not a machine of the inventory");
  scene.host("gpu").faults.hang = true;
  expect(await recovered(scene, "gpu")).toEqual(backInService);
});

test("doctor accepts its BMC and its Talos, but not the Talos of a machine with another serial", async () => {
  const { ask, rack, write } = await examine(smallRack("dell"));
  write({ moreOf: ({ name }) => ({ serial: name === "gpu" ? board : `ELSE-${name}` }) });
  const checks = await ask();
  const results = [one(checks, "gpu", "identity"), one(checks, "gpu", "Talos"), one(checks, "other-1", "Talos")];
  expect([rack.host("gpu").identity.serial, ...results.map(({ result }) => result)]).toEqual(["SN-GPU", "ok", "ok", "failure"]);
});
