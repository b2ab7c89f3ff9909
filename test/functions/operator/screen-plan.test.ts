import { expect, test } from "vitest";
import { clusterless } from "#adapters/cluster/clusterless.ts";
import { powerCycle } from "#events";
import { defineFunction } from "#functions/shared/define/define.ts";
import { forceOff, powerOn } from "#functions/shared/steps/power.ts";
import { type Rig, startRig } from "../rig.ts";
import { screenOf } from "../scaling/operator.ts";
import { alike, minutes, startSite } from "../scaling/site.ts";

const machine = "gpu-1";
const stuckPod = { name: "db-0", namespace: "shop", owner: "StatefulSet/db", blockedBy: "db-pdb" };

/** What stands under “If you approve” when a run asks at this step. */
async function planAt(rig: Rig, step: string): Promise<string[] | undefined> {
  const { board } = screenOf(rig);
  const find = async () => (await board()).questions.find((question) => question.step === step);
  await rig.until(step, find);
  return (await find())?.steps.map(({ what }) => what);
}

test("an order without --hard announces no cut, and no eviction of the pods that a yes will stop", async () => {
  const rig = await startRig({ machines: alike(3) });
  rig.world.machine(machine).pods = [stuckPod];
  await rig.say("power-off-requested", { machine });
  expect(await planAt(rig, "break a disruption budget")).toEqual(["Shut down", "Press the power button, if needed"]);
});

test("the drill of a sleeper announces its wake, and after the wake still announces the shutdown", async () => {
  const site = await startSite({ machines: alike(3), scale: { idle: "10h" } });
  await site.clock.sleep(minutes);
  await site.ended(await site.say("sleep-requested", { machine }));
  const run = await site.say("drill-requested", { machine, now: true });
  expect.soft((await planAt(site, "agree"))?.[0]).toBe("Wake it");
  await site.answer(run, true);
  await site.until("it is on", () => site.wakes() === 1);
  site.world.machine(machine).pods = [stuckPod];
  expect(await planAt(site, "break a disruption budget")).toEqual(expect.arrayContaining(["Shut down", "Power on"]));
});

test("a sleep that a freeze holds back says so, evicts nothing, and announces that it deletes the Node", async () => {
  const site = await startSite({ machines: alike(3), scale: { idle: "10h" } });
  await site.clock.sleep(minutes);
  await site.say("freeze-requested", { reason: "rewiring" });
  const run = await site.say("sleep-requested", { machine });
  await site.clock.sleep(5000);
  const { reason, toCome } = await screenOf(site).run(run);
  expect([reason, ...toCome.map(({ what }) => what.split(" ")[0])]).toEqual([
    "for the end of the freeze",
    "Cordon",
    "Shut",
    "Press",
    "Delete",
  ]);
});

test("without a cluster, a plan says nothing of pods, scheduling and Ready", async () => {
  const site = await startSite({ machines: [{ name: machine, alive: "tcp://10.0.0.5:22" }] });
  Object.assign(site.ports.cluster, clusterless);
  await site.say("drill-requested", { machine, now: true });
  expect((await planAt(site, "agree"))?.join()).toMatch(/^Shut down,.*Power on$/);
});

test("the plan of a site's own function hides none of its acts, and invents none", async () => {
  const own = defineFunction(
    { id: "power-cycle", on: powerCycle, uses: ["power"], acts: ["power-on", "cordon", "force-off"], aim: "on", timeout: "1h" },
    async ({ ports, step }) => {
      await step.act("start", powerOn(machine, ports));
      await step.approve("go on", { ask: "Go on?", plan: { machine }, within: "1h" });
      await step.act("stop", forceOff(machine, ports));
    },
  );
  const rig = await startRig({ machines: [{ name: machine, off: true }, "gpu-2", "gpu-3"], functions: [own] });
  await rig.say("power-cycle", { machine });
  expect(await planAt(rig, "go on")).toEqual(["May power on", "May cordon", "May force off through the BMC"]);
});
