import { expect, test } from "vitest";
import { openSnapshots } from "#config/wire/snapshots.ts";
import { planEvent } from "#events";
import rebuild from "#functions/install/rebuild.ts";
import remove from "#functions/install/remove.ts";
import { cluster, endOf, wasUntouched } from "../clusters.ts";
import type { Rig } from "../rig.ts";
import { approve, outcome, question, request } from "./removal/site.ts";

const start = () => cluster({ functions: [remove, rebuild] });
const unsetDestination = async (rig: Rig) => Object.assign(rig.world.snapshots, await openSnapshots({ site: "lab" }, rig.clock));
const types = ["removal-requested", "rebuild-requested"];

test.each(types)("%s for a control plane is refused before the approval, as its plan says", async (type) => {
  const rig = await start();
  await unsetDestination(rig);
  const data = { machine: "cp-01" };
  const run = await rig.say(type, data);
  expect(await outcome(rig, run)).toMatch(/^refused.*Set snapshots\.to/);
  wasUntouched(rig.world.machine("cp-01"));
  const [plan] = await planEvent(rig.runtime, { type, data, origin: "operator", source: "test", actor: "alice" });
  expect(plan?.stops).toContain("Set snapshots.to");
});

test.each(types)("%s for a worker needs no snapshot", async (type) => {
  const rig = await start();
  await unsetDestination(rig);
  const run = await rig.say(type, { machine: "gpu-02" });
  await rig.answer(run, true);
  expect(await endOf(rig, run)).toMatchObject({ status: "ok" });
});

test("a control plane that has left etcd is removed without a snapshot", async () => {
  const rig = await start();
  await approve(rig, await request(rig, "cp-01"));
  await unsetDestination(rig);
  expect(await approve(rig, await request(rig, "cp-01"))).toBe("ok");
});

test("storage that is down only until the approval does not prevent a removal", async () => {
  const rig = await start();
  rig.world.snapshots.fails = "the bucket does not respond";
  const run = await request(rig, "cp-01");
  await question(rig, run);
  rig.world.snapshots.fails = undefined;
  expect(await approve(rig, run)).toBe("ok");
});
