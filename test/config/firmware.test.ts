import { expect, test } from "vitest";
import { sealsToTpm } from "#adapters/machineconfig/effects.ts";
import { parseConfig } from "#config/load.ts";
import { declaredFor, typedSettings } from "#functions/shared/rules/firmware/declared.ts";

const sha256 = "ab".repeat(32);
const read = (ofPool: string, own = "{}") =>
  parseConfig(`site: test\npools: { gpu: { firmware: ${ofPool} } }\nmachines: [{ name: a, pool: gpu, firmware: ${own} }]`, {
    file: "lightsout.yaml",
    folder: "/site",
    env: {},
  }).machines[0].firmware;

test("a machine's entry overrides that of its model, and values are kept as written", () => {
  const image = `image: b.exe, sha256: ${sha256.toUpperCase()}`;
  const entries = read(
    `[{ model: R740, bios: { version: 2.10, ${image} }, settings: { A: On, B: 1, C: 007 } }, { model: R650, bmc: { version: 7 } }]`,
    `{ settings: { B: 2, D: True, E: "" } }`,
  );
  const declared = declaredFor(entries, "r740 ");
  expect([declared.bios, declared.bmc]).toEqual([{ version: "2.10", image: { file: "/site/b.exe", sha256 } }, undefined]);
  expect(typedSettings(declared, { A: "Off", B: 0, C: "", D: false, E: "x" })).toEqual({ A: "On", B: 2, C: "007", D: true, E: "" });
  expect(declaredFor(entries, undefined).bios).toBeUndefined();
});

test.each([
  ["{ bios: { version: Latest } }", "not an exact version"],
  ['[{ bios: { version: ">=2" } }]', "not an exact version"],
  ["{ bios: { version: 2, imgae: b } }", "image"],
  ["{ model: m, bios: { version: 2, image: b } }", "has no checksum"],
  ["{ model: m, bios: { version: 2, image: b, sha256: abc } }", "not a SHA-256"],
  [`{ bios: { version: 2, image: b, sha256: ${sha256} } }`, "requires a model"],
  ["{ settings: { RestoreManufacturingDefaults: Yes } }", "does not reset"],
  ["{ settings: { SetupPassword: secret } }", "does not set BIOS passwords"],
])("%s is refused", (written, why) => {
  expect(() => read(written)).toThrow(why);
});

test.each([
  "version: v1alpha1\nmachine: {systemDiskEncryption: {state: {provider: luks2, keys: [{slot: 0, %: {}}]}}}",
  "apiVersion: v1alpha1\nkind: UserVolumeConfig\nname: data\nencryption: {provider: luks2, keys: [{slot: 0, %: {}}]}",
])("a key in the TPM is found in %j", (config) => {
  expect(["tpm", "nodeID"].map((key) => sealsToTpm(config.replace("%", key)))).toEqual([true, false]);
});
