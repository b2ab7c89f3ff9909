import { expect, test } from "vitest";
import { machine, nothing, startSite } from "./site.ts";

test("a machine that recovers between its cordon and its power-off keeps its power", async () => {
  const { box, done, pass, rests, rig, serves } = await startSite({ repair: "power-cycle" });
  // The STOP file delays the power-off, so that the machine has time to recover.
  const { cordon } = rig.ports.cluster;
  rig.ports.cluster.cordon = async (...given) => {
    const result = await cordon(...given);
    rig.stopFile = "STOP";
    return result;
  };
  box.sickness.begin("hung-runtime");
  await rig.until(`${machine} is cordoned`, () => box.node.unschedulable);
  box.sickness.mend();
  await pass(3);
  rig.stopFile = undefined;
  await rests();
  await pass(5);
  expect([done(), serves()]).toEqual([nothing, true]);
});

test("no repair starts for the machine that runs Lightsout, and its diagnosis is listed", async () => {
  const { box, machineEntries, pass, runs } = await startSite({ repair: "power-cycle", carriesLightsout: true });
  box.sickness.begin("dead-kubelet");
  await pass(20);
  expect((await runs()).filter((run) => run.function.includes("repair"))).toEqual([]);
  expect(await machineEntries()).toHaveLength(1);
});
