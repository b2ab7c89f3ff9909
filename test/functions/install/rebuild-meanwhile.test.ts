import { expect, test } from "vitest";
import rebuild from "#functions/install/rebuild.ts";
import powerOff from "#functions/power/power-off.ts";
import powerOn from "#functions/power/power-on.ts";
import { cluster, endOf, inService, rebuilt } from "../clusters.ts";

test("a drained machine that somebody uncordons during a freeze is not wiped under its new pods", async () => {
  const rig = await cluster();
  const { cluster: api } = rig.world.ports;
  const { drain } = api;
  api.drain = (...given) => drain(...given).finally(() => rig.say("freeze-requested", { reason: "we need it" }));
  const run = await rig.say("rebuild-requested", { machine: "gpu-02" });
  await rig.answer(run, true);
  await rig.clock.sleep(600_000);
  rig.box.node.unschedulable = false;
  rig.box.pods = [{ name: "train-0", owner: "StatefulSet/train" }];
  await rig.say("freeze-released", {});
  expect(await endOf(rig, run)).toMatchObject({ status: "refused", reason: expect.stringContaining("is not cordoned") });
  expect(rig.box.did.wipe).toBe(0);
  await inService(rig);
});

test("a dead machine whose Node was deleted is rebuilt, although it registers again when its disks are read", async () => {
  const rig = await cluster();
  rig.box.hang();
  await rig.clock.sleep(60_000);
  rig.box.node.exists = false;
  expect(await rebuilt(rig)).toMatchObject({ status: "ok" });
  await inService(rig);
});

test("a machine that is no longer declared disposable is not wiped without a question", async () => {
  const rig = await cluster({ worker: { disposable: true } });
  await rig.say("freeze-requested", { reason: "wait" });
  const run = await rig.say("rebuild-requested", { machine: "gpu-02" });
  await rig.clock.sleep(600_000);
  Object.assign(rig.world.ports.inventory.machine("gpu-02"), { disposable: false });
  await rig.say("freeze-released", {});
  expect(await endOf(rig, run)).toMatchObject({ status: "refused", reason: expect.stringContaining("no longer declared disposable") });
  expect(rig.box.did.wipe).toBe(0);
  await inService(rig);
});

test("power on does not wait for a rebuild that waits for the cluster, because the cluster may need that machine", async () => {
  const rig = await cluster({ functions: [rebuild, powerOn, powerOff] });
  await endOf(rig, await rig.say("power-off-requested", { machine: "cp-03" }));
  rig.world.machine("cp-02").hang();
  const run = await rig.say("rebuild-requested", { machine: "cp-03" });
  await rig.clock.sleep(600_000);
  expect(await endOf(rig, await rig.say("power-on-requested", { machine: "cp-03" }))).toMatchObject({ status: "ok" });
  expect(await endOf(rig, run)).toMatchObject({ status: "superseded" });
});

test("power on does not wait for a rebuild that was agreed to, and that lost the cluster before its cordon", async () => {
  const rig = await cluster({ functions: [rebuild, powerOn] });
  const run = await rig.say("rebuild-requested", { machine: "cp-03" });
  await rig.say("freeze-requested", { reason: "wait" });
  await rig.answer(run, true);
  await rig.clock.sleep(60_000);
  for (const name of ["cp-02", "cp-03"]) rig.world.machine(name).press("off");
  await rig.say("freeze-released", {});
  await rig.clock.sleep(600_000);
  expect(await endOf(rig, await rig.say("power-on-requested", { machine: "cp-03" }))).toMatchObject({ status: "ok" });
});

test("a configuration that gets an error while the machine is off ends the rebuild before the wipe", async () => {
  const rig = await cluster();
  const run = await rig.say("rebuild-requested", { machine: "gpu-02" });
  await rig.answer(run, true);
  await rig.until("it is off", () => rig.box.power() === "off");
  rig.world.configs.wrong.set("gpu-02", [{ code: "x", level: "error", path: "machine.network", message: "no address", fix: "Add one" }]);
  expect(await endOf(rig, run)).toMatchObject({ status: "refused", reason: expect.stringContaining("no address") });
  expect(rig.box.did.wipe).toBe(0);
});
