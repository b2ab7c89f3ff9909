import { expect, test } from "vitest";
import { startSite } from "../../control-plane/site.ts";
import { only } from "../../controllers.ts";
import { operatorOf } from "../../scaling/operator.ts";

const start = () => startSite({ planes: 0, adapt: only(["recovery", "cordons", "attention"]) });

test("someone else's cordon stays, and is listed from four hours on, across a restart", async () => {
  const site = await start();
  const box = site.box("w-01");
  box.node.unschedulable = true;
  await site.pass(1);
  expect((await operatorOf(site).why("w-01")).answer).toMatch(/^Someone else has cordoned .* kubectl uncordon w-01$/);
  await site.pass(229);
  expect(await site.entriesWithoutNews()).toEqual([]);
  await site.restart();
  await site.pass(15);
  const commands = ["kubectl uncordon w-01", 'lightsout hold w-01 --reason "cordoned on purpose"'];
  expect(await site.entriesWithoutNews()).toMatchObject([{ kind: "foreign-cordon", machines: ["w-01"], commands }]);
  expect(box.did.uncordon).toBe(0);
  await site.say("hold-requested", { scope: "machine", name: "w-01", reason: "cordoned on purpose" });
  await site.pass(2);
  expect(await site.entriesWithoutNews()).toEqual([]);
});

test("short cordons that move through a rack do not add up", async () => {
  const site = await start();
  for (const name of ["w-01", "w-02", "w-01"]) {
    for (const box of site.world.machines()) box.node.unschedulable = box.name === name;
    await site.pass(90);
    expect(await site.entriesWithoutNews()).toEqual([]);
  }
});
