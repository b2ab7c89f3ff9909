import { expect, test } from "vitest";
import type { Stated } from "#adapters/machineconfig/port.ts";
import type { Build } from "#adapters/os/port.ts";
import { planSystem } from "#functions/shared/rules/system-target.ts";
import { gpuObstacle } from "#functions/shared/rules/upgrade/upgrade-path.ts";
import { createFakeConfigs } from "#functions/testing/configs.ts";

const [a, b] = ["a".repeat(64), "b".repeat(64)];
const plain: Build = { schematic: a, extensions: [], platform: "metal", secureBoot: false, factory: "factory.talos.dev" };
const own = { schematic: null, installer: "ghcr.io/me/installer:v1.13.9-rk1" };
const image = (name = "metal-installer", schematic = a, registry = "factory.talos.dev") => `${registry}/${name}/${schematic}:v1.13.10`;

function plan(running: Partial<Build>, stated: Stated) {
  const configs = createFakeConfigs([{ name: "m", role: "worker" }]);
  configs.declare("m", { schematic: undefined, ...stated });
  return planSystem({ ...plain, ...running }, configs.declared("m"), "v1.13.10");
}

test.each<[string, Partial<Build>, Stated, string]>([
  ["its schematic and extensions", { extensions: ["zfs"] }, {}, image()],
  ["Secure Boot, by its firmware", { secureBoot: true }, { schematic: a }, image("metal-installer-secureboot")],
  ["Secure Boot, by its configuration", { installer: image("installer-secureboot") }, {}, image("metal-installer-secureboot")],
  ["its platform, whatever its configuration's default", { platform: "nocloud", installer: image() }, {}, image("nocloud-installer")],
  ["a mirror", { installer: image("installer", a, "mirror:5000/f") }, {}, image("metal-installer", a, "mirror:5000/f")],
  ["the factory that built it", { factory: "f.example", installer: image() }, {}, image("metal-installer", a, "f.example")],
  ["its own installer, with the rest of the tag", own, {}, "ghcr.io/me/installer:v1.13.10-rk1"],
  [
    "its own signed installer",
    { ...own, secureBoot: true },
    { installer: "ghcr.io/me/installer:{version}" },
    "ghcr.io/me/installer:v1.13.10",
  ],
  [
    "the stock installer",
    { schematic: null, installer: "ghcr.io/siderolabs/installer:v1.13.9" },
    {},
    "ghcr.io/siderolabs/installer:v1.13.10",
  ],
  ["extensions that are declared", { extensions: ["zfs"] }, { schematic: a, extensions: ["siderolabs/zfs"] }, image()],
])("a machine keeps %s, and nobody is asked", (_, running, stated, installer) => {
  expect(plan(running, stated)).toEqual({ target: expect.objectContaining({ image: installer }), changes: [], unknown: [] });
});

test.each<[Partial<Build>, Stated, string]>([
  [{ extensions: ["drbd", "zfs"] }, { schematic: b, extensions: ["siderolabs/zfs"] }, "it loses the extension drbd"],
  [{ extensions: ["drbd", "zfs"] }, { schematic: b }, "it may lose the extensions drbd, zfs"],
  [{}, { schematic: b }, "its schematic aaaaaaaaaaaa is replaced by the Image Factory's schematic bbbbbbbbbbbb"],
  [{ secureBoot: true }, { secureBoot: false }, "it loses Secure Boot"],
  [{}, { secureBoot: true }, "it gets the installer for Secure Boot"],
  [{ platform: "nocloud" }, { platform: "metal" }, "its platform changes from nocloud to metal"],
  [{ installer: image("nocloud-installer") }, {}, "its configuration names the installer for nocloud"],
  [{ factory: "f.example" }, { registry: "factory.talos.dev" }, "its installer comes from factory.talos.dev instead of f.example"],
  [own, { schematic: a }, "its own installer ghcr.io/me/installer is replaced"],
  [{ schematic: null }, { schematic: a }, "its Talos has no schematic"],
  [{}, { installer: "ghcr.io/me/installer:{version}" }, "is replaced by the installer ghcr.io/me/installer"],
])("%j with the declaration %j: %s", (running, stated, words) => {
  const { changes, refusal } = plan(running, stated);
  expect([changes.join("; "), refusal]).toEqual([expect.stringContaining(words), undefined]);
});

test.each<[Partial<Build>, Stated, string]>([
  [{ secureBoot: true }, { installer: "ghcr.io/me/installer:{version}" }, "talos.secureBoot: false"],
  [{ secureBoot: true }, { installer: `factory.talos.dev/metal-installer/${a}:{version}`, secureBoot: true }, "talos.secureBoot: false"],
  [{ secureBoot: true, installer: own.installer }, { installer: "ghcr.io/me/installer:{version}" }, "talos.secureBoot: false"],
  [{ schematic: null, installer: "ghcr.io/me/installer:latest" }, {}, "talos.installer"],
  [{ schematic: null, installer: "ghcr.io/siderolabs/installer:v1.13.9", extensions: ["zfs"] }, {}, "talos.installer"],
])("%j with the declaration %j is refused, and the hint names %s", (running, stated, key) => {
  expect(plan(running, stated).refusal?.hint).toContain(key);
});

test("Secure Boot that nothing tells of needs a yes", () => {
  const declared = createFakeConfigs([{ name: "m", role: "worker" }]).declared("m");
  expect(planSystem({ schematic: declared.schematic }, declared).unknown).toEqual([expect.stringContaining("Secure Boot")]);
});

test("GPUs need the driver of any of the three makers", () => {
  for (const name of ["amdgpu", "i915", "xe", "nonfree-kmod-nvidia-lts"]) expect(gpuObstacle(1, [`siderolabs/${name}`])).toBeUndefined();
  expect(gpuObstacle(1, ["siderolabs/xen-guest-agent", "siderolabs/amd-ucode"])).toContain("could not use them");
});
