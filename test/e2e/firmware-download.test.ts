import { expect, test } from "vitest";
import { firmwareOf, image, permit } from "#test/adapters/power/redfish/firmware/rig.ts";
import { smallRack, startScene } from "./lab.ts";

test("an iLO downloads its image from the boot server", async (context) => {
  const machines = smallRack("hpe");
  const machine = machines[0]?.name ?? "";
  const scene = await startScene(context, {
    machines,
    scale: 100,
    watch: false,
    change: (config) => Object.assign(config, { netboot: { listen: "127.0.0.1:0" } }),
  });
  const firmware = firmwareOf(scene.lightsout.ports.power.of(machine));
  const bios = await image("bios", { model: scene.host(machine).identity.model });
  const { task } = await firmware.update(permit("flash", { machine }), bios);
  await scene.until("the flash has ended", async () => (await firmware.findTask({ kind: "update", before: [], task }))?.state === "done");
  scene.host(machine).press("reset", "test");
  expect((await firmware.running()).bios).toBe("9.9");
});
