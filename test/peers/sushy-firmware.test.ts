// @module-tag peer

import { spawnSync } from "node:child_process";
import { expect, onTestFinished, test } from "vitest";
import { createRedfishPower } from "#adapters/power/redfish/power.ts";
import { systemClock } from "#events";
import { firmwareOf, image, permit, startDownloads } from "#test/adapters/power/redfish/firmware/rig.ts";
import { missing } from "./peer.ts";
import { startSushyEmulator, sushyEmulator } from "./sushy-emulator.ts";

const hasLibvirt =
  spawnSync("/usr/bin/python3", ["-c", "import libvirt"]).status === 0 || missing("libvirt", "Debian: apt-get install python3-libvirt");

// Only its libvirt driver has a BIOS. libvirt's test driver needs no daemon, and keeps its machine while a connection is open.
const withLibvirt = `
import sys
sys.path.append("/usr/lib/python3/dist-packages")
import importlib, libvirt
from sushy_tools.emulator.resources.systems import libvirtdriver
importlib.reload(libvirtdriver)
KEPT_CONNECTION = libvirt.open("test:///default")
SUSHY_EMULATOR_FAKE_DRIVER = False
SUSHY_EMULATOR_LIBVIRT_URI = "test:///default"
`;

test.skipIf(!sushyEmulator || !hasLibvirt)("our client changes a BIOS setting and updates the BIOS of sushy-tools", async () => {
  const emulator = await startSushyEmulator([], undefined, withLibvirt);
  onTestFinished(emulator.stop);
  const downloads = await startDownloads();
  const power = createRedfishPower({
    machine: "m",
    address: `127.0.0.1:${emulator.port}`,
    user: "admin",
    password: "secret",
    tls: { plain: true },
    expect: {},
    clock: systemClock,
    downloads: () => downloads,
  });
  onTestFinished(power.close);
  const firmware = firmwareOf(power);

  expect((await firmware.planBios({ ProcTurboMode: "Maybe" })).invalid).toHaveLength(1);
  expect((await firmware.setBios(permit("set-bios"), { ProcTurboMode: "Disabled" })).did).toBe("sent");
  expect((await firmware.bios()).attributes.ProcTurboMode).toBe("Disabled");

  const { bios, model = "" } = await firmware.running();
  await expect(firmware.planUpdate(await image("bmc", { model }))).rejects.toThrow("its vendor is unknown");
  const { task } = await firmware.update(permit("flash"), await image("bios", { model }));
  expect(await firmware.findTask({ kind: "update", before: [], task })).toMatchObject({ id: "42", state: "done" });
  // Each request raises the version, so this shows that there was one.
  expect([bios, (await firmware.running()).bios]).toEqual(["1.0.0", "1.1.0"]);
});
