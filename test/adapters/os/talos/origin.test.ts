import { expect, test } from "vitest";
import { readBuild } from "#adapters/os/port.ts";
import { createRig, verdict } from "./rig.ts";

const schematic = "c".repeat(64);
const image = `f.example/nocloud-installer-secureboot/${schematic}:v1.13.9`;

test.each([
  ["v1.12.11", `machine:\n  install:\n    image: ${image}\n`],
  ["v1.14.0", `machine: {}\n---\nkind: UnattendedInstallConfig\ninstaller:\n  image: ${image}\n`],
])("Talos %s tells what its system is made of", async (version, config) => {
  const { machine, os } = await createRig({ version, schematic });
  Object.assign(os.running(), { secureBoot: true, platform: "nocloud", factory: "f.example" });
  os.config = config;
  expect(await readBuild(machine)).toEqual({
    schematic,
    extensions: ["iscsi-tools"],
    arch: "amd64",
    platform: "nocloud",
    secureBoot: true,
    factory: "f.example",
    installer: image,
  });
});

test("a login that may not read the configuration gets an error, and no half of the facts", async () => {
  const { machine } = await createRig({ roles: ["os:reader"] });
  expect(await verdict(readBuild(machine))).toMatch(/^LO_TALOS_/);
});

test("the partitions of Talos 1.14 are its own", async () => {
  const { machine, os } = await createRig({ version: "v1.14.0" });
  const labels = ["ETCD", "CRI", "KUBELET", "LOG", "LOGS"];
  const signatures = labels.map((partition, at) => ({ id: `p${at}`, name: "xfs", partition }));
  Object.assign(os.storage.disks[0] ?? {}, { signatures });
  const [disk] = await machine.disks();
  expect(disk?.signatures.filter(({ foreign }) => foreign).map(({ label }) => label)).toEqual(["LOGS"]);
});
