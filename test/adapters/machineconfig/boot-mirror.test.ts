import { expect, test } from "vitest";
import { composeMachineConfig, emptySchematic } from "#adapters/machineconfig/mod.ts";

const facts = {
  hostname: "w1",
  role: "worker",
  installer: { schematic: emptySchematic, version: "v1.14.1" },
  disk: { serial: "S9" },
} as const;
const base = "version: v1alpha1\nmachine: { type: worker }\n";

const withArray = (selector: string) => `apiVersion: v1alpha1
kind: RAIDArrayConfig
name: system
level: raid1
provisioning: { volumeSelector: { match: 'disk.serial in ["S1", "S2"]' } }
---
apiVersion: v1alpha1
kind: UnattendedInstallConfig
provisioning: { diskSelector: { match: '${selector}' } }
`;

test.each([
  ["md-name-talos:system", withArray('"/dev/disk/by-id/md-name-talos:system" in disk.symlinks')],
  ["/dev/md127", withArray('disk.dev_path == "/dev/md127"')],
  ["/dev/md0", "machine: { install: { disk: /dev/md0 } }"],
])("an installation on the mirror %s is kept, with a warning", (mirror, patch) => {
  const { diskProblems, text } = composeMachineConfig({ base, patches: [patch], facts });
  expect(text).toContain(mirror);
  expect(text).not.toContain("S9");
  expect(diskProblems).toMatchObject([{ code: "boot-mirror", level: "warning", message: expect.stringContaining(mirror) }]);
});

test.each([
  ['disk.dev_path == "/dev/sda"', []],
  ['disk.serial == "S3"', []],
  ["disk.size > 100u * GB", ["disk-replaced"]],
])("beside an array, the declared disk replaces %s, with the warnings %j", (selector, codes) => {
  const { diskProblems, text } = composeMachineConfig({ base, patches: [withArray(selector)], facts });
  expect(text).toContain('disk.serial == "S9"');
  expect(diskProblems.map(({ code }) => code)).toEqual(codes);
});
