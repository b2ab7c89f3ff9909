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

async function hangInDrain(order: string) {
  const rig = await startRig({ machines: rack, watch: true });
  const box = rig.world.machine("gpu-01");
  box.pods = [{ name: "web-1", blockedBy: "web" }];
  await rig.clock.sleep(60_000);
  const run = await rig.say(order, { machine: "gpu-01" });
  await shows(rig, run, "PodDisruptionBudget");
  box.hang();
  await rig.clock.sleep(20 * 60_000);
  return { rig, run, box, sent: box.writes.map(({ verb }) => verb) };
}

test("a machine that hangs in the blocked drain of a cycle is restarted once, and serves again", async () => {
  const { box, rig, run, sent } = await hangInDrain("power-cycle");
  expect([await rig.ended(run), sent]).toEqual(["superseded", ["force-off", "power-on"]]);
  expect([box.isReady(), box.node.unschedulable]).toEqual([true, false]);
});

test("a machine that hangs in the blocked drain of a power off is not restarted, and the order still asks", async () => {
  const { rig, run, sent } = await hangInDrain("power-off-requested");
  expect([(await rig.summary(run))?.status, sent]).toEqual(["asking", []]);
});
