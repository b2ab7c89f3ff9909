import { expect, test } from "vitest";
import { LightsoutError } from "#events";
import { startRig } from "../rig.ts";

test("a run whose machine is removed from the configuration ends, names the machine, and people are told what it left there", async () => {
  const rig = await startRig({ machines: ["gpu-01", "gpu-02", "gpu-03"] });
  const box = rig.world.machine("gpu-02");
  const { inventory } = rig.ports;
  const known = inventory.machine.bind(inventory);
  box.pods = [{ name: "web-0", owner: "StatefulSet/web" }];
  const run = await rig.say("power-off-requested", { machine: "gpu-02" });
  await rig.until("it is cordoned", () => box.node.unschedulable);
  Object.assign(inventory, {
    machine(name: string) {
      if (name === "gpu-02")
        throw new LightsoutError("LO_UNKNOWN_MACHINE", 'There is no machine named "gpu-02" in the inventory of site test');
      return known(name);
    },
  });
  expect(["refused", "failed"]).toContain(await rig.ended(run));
  expect((await rig.summary(run))?.reason).toContain("gpu-02");
  expect(box.writes).toEqual([]);
  expect((await rig.runtime.ledger.of("gpu-02")).quarantine?.reason).toContain('There is no machine named "gpu-02"');
});
