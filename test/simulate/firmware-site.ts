import type { Config } from "#config/schema/schema.ts";
import type { FakeMachine, FakeWorld } from "#functions/testing/mod.ts";

const model = "Box";
const bios = { version: "2.0.0", image: { file: "/images/bios.bin", sha256: "b".repeat(64) } };
const bmc = { version: "7.10", image: { file: "/images/bmc.bin", sha256: "c".repeat(64) } };
const settings = { SriovGlobalEnable: "Disabled" };

/** Declares the firmware that `prepareFirmware` gives every machine. */
export const withFirmware = (config: Config): Config => ({
  ...config,
  machines: config.machines.map((machine) => (machine.bmc ? { ...machine, firmware: [{ model, bios, bmc, settings }] } : machine)),
});

/** Whether the BMC runs another version than at the first drill. */
export const hasOtherBmcFirmware = (box: FakeMachine): boolean => (box.bmc.identity.firmware ?? bmc.version) !== bmc.version;

export function prepareFirmware(world: FakeWorld): void {
  for (const box of world.machines()) {
    box.bmc.identity = { ...box.bmc.identity, model, firmware: bmc.version };
    box.firmware.bios = bios.version;
    for (const { image, version } of [bios, bmc]) box.firmware.images.set(image.sha256, version);
  }
}
