import { expect, test } from "vitest";
import { rack, shows, startRig } from "./rig.ts";

test("a blocked drain shows its reason in lists and in the journal, and its question names each pod once", async () => {
  const rig = await startRig({ machines: rack });
  rig.world.machine("gpu-01").pods = [
    { name: "web-1", blockedBy: "web" },
    { name: "db-0", irreplaceable: "local-volume" },
  ];
  const run = await rig.say("power-off-requested", { machine: "gpu-01" });
  await rig.clock.sleep(10_000);
  const reason = "default/web-1 (PodDisruptionBudget web)";
  expect((await rig.summary(run))?.reason).toBe(`drain: ${reason}`);
  expect((await rig.journal(run)).at(-1)).toMatchObject({ is: "waiting", step: "drain", reason });
  await shows(rig, run, "Stop them and continue?");
  expect((await rig.summary(run))?.reason.match(/default\/\S+/g)).toEqual(["default/web-1", "default/db-0"]);
});
