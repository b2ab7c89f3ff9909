import { expect, test, vi } from "vitest";
import { gpuFaultsDismissed, runController } from "#events";
import gpuDismiss from "#functions/gpus/gpu-dismiss.ts";
import powerCycle from "#functions/power/power-cycle.ts";
import { diagnosisController } from "#functions/repair/controllers/diagnosis/controller.ts";
import { healthRecord } from "#functions/shared/records/diagnosis.ts";
import { startSite } from "./site.ts";

test("a Node that flaps has one cause and one entry, across restarts and with two watchers, until it is steady", async () => {
  const site = await startSite({ machines: ["w"] });
  const second = runController(site.runtime, diagnosisController(site.runtime, site.ports));
  const [causes, ids] = [new Set(), new Set()];
  for (let times = 0; times < 6; times += 1) {
    for (const [sick, length] of [
      ["PLEG is not healthy", 4],
      [undefined, 6],
    ]) {
      site.box("w").host.sick = sick;
      await site.pass(length);
      causes.add((await site.diagnosis("w"))?.cause);
      for (const { id } of await site.entries()) ids.add(id);
    }
    await site.restart();
    await site.pass(0.5);
  }
  await second();
  expect([[...causes].filter(Boolean).length, [...ids]]).toEqual([1, ["sick/flapping"]]);
  expect((await site.entries())[0].why).toMatch(/6 times within 1h; NotReady: PLEG is not healthy/);
  await site.pass(30);
  expect(await site.entries()).toEqual([]);
});

test.each([
  ["missing-gpus", { count: 1 }],
  ["startup-taint", {}],
])("a Node that flaps is named as that while it never serves: %s", async (other, options) => {
  const site = await startSite({ machines: [{ name: "w", gpus: 2 }] });
  site.box("w").sickness.begin(other, options);
  await site.pass(15);
  site.box("w").sickness.begin("flapping");
  await site.pass(35);
  const ids = new Set();
  for (let minute = 0; minute < 30; minute += 1) {
    ids.add((await site.entries()).map(({ id }) => id).join());
    await site.pass(1);
  }
  expect([...ids]).toEqual(["sick/flapping"]);
});

test("an outage in which a Node first lacks its GPUs and then is not Ready counts once", async () => {
  const site = await startSite({ machines: [{ name: "w", gpus: 2 }] });
  let allocatable = 2;
  site.showNodes((nodes) => nodes.map((node) => ({ ...node, gpus: { allocatable, capacity: 2 } })));
  for (let times = 0; times < 3; times += 1) {
    allocatable = 1;
    await site.pass(3);
    site.box("w").host.sick = "PLEG is not healthy";
    await site.pass(2);
    [allocatable, site.box("w").host.sick] = [2, undefined];
    await site.pass(10);
  }
  expect(await site.diagnosis("w")).toBeUndefined();
});

test("a machine that keeps restarting is listed, even if it is quick", async () => {
  const site = await startSite({ machines: ["w"] });
  for (let times = 0; times < 3; times += 1) {
    expect(await site.entries()).toEqual([]);
    site.box("w").goDown("kexec");
    await site.pass(20);
    await site.restart();
  }
  expect(await site.entries()).toMatchObject([{ id: "sick/restarting", why: "it has restarted by itself 3 times within 1h" }]);
});

test("restarts of hours ago do not hide that a Node flaps now", async () => {
  const site = await startSite({ machines: ["w"] });
  for (const gap of [20, 180, 5]) {
    site.box("w").goDown("kexec");
    await site.pass(gap);
  }
  expect(await site.entries()).toMatchObject([{ id: "sick/restarting" }]);
  site.box("w").sickness.begin("flapping");
  await site.pass(45);
  expect(await site.entries()).toMatchObject([{ id: "sick/flapping" }]);
});

test("a machine that has stopped restarting is not taken for one that flaps", async () => {
  const site = await startSite({ machines: ["w"] });
  site.box("w").host.sick = "PLEG is not healthy";
  await site.pass(2);
  site.box("w").host.sick = undefined;
  await site.pass(100);
  for (let times = 0; times < 4; times += 1) {
    site.box("w").goDown("kexec");
    site.box("w").host.sick = "PLEG is not healthy";
    await site.pass(3);
    site.box("w").host.sick = undefined;
    await site.pass(12);
  }
  const codes = new Set();
  for (let minute = 0; minute < 60; minute += 1) {
    codes.add((await site.diagnosis("w"))?.code);
    await site.pass(1);
  }
  expect([...codes]).toEqual(["restarting", undefined]);
});

test.each(["flapping", "keeps-restarting"])("a later outage has a cause of its own, and a short one is quiet, after %s", async (kind) => {
  const site = await startSite({ machines: ["w"] });
  site.box("w").sickness.begin(kind);
  await site.pass(100);
  expect(await site.entries()).toHaveLength(1);
  site.box("w").sickness.mend();
  await site.pass(90);
  site.box("w").goDown("kexec");
  site.box("w").host.sick = "container runtime is down";
  await site.pass(4);
  expect([await site.entries(), await site.diagnosis("w")]).toMatchObject([[], { code: "runtime-down", lasting: false }]);
});

test("a machine that keeps restarting and is never Ready keeps one entry", async () => {
  const site = await startSite({ machines: ["w"] });
  site.box("w").sickness.begin("hung-runtime", { curedBy: "hands" });
  site.box("w").sickness.begin("keeps-restarting");
  await site.pass(70);
  const ids = new Set();
  for (let minute = 0; minute < 45; minute += 1) {
    ids.add((await site.entries()).map(({ id }) => id).join());
    await site.pass(1);
  }
  expect([...ids]).toEqual(["sick/restarting"]);
});

test("a machine that keeps restarting and is never Ready is listed with both causes", async () => {
  const site = await startSite({ machines: ["w"] });
  site.box("w").sickness.begin("hung-runtime", { curedBy: "hands" });
  site.box("w").sickness.begin("keeps-restarting");
  await site.pass(70);
  expect(await site.entries()).toMatchObject([{ why: expect.stringContaining("between its restarts, the container runtime is down") }]);
});

test("a few quick restarts do not hide the cause of an outage that goes on after them", async () => {
  const site = await startSite({ machines: ["w"] });
  site.box("w").sickness.begin("hung-runtime", { curedBy: "hands" });
  site.box("w").sickness.begin("keeps-restarting", { everyMs: 240_000 });
  await site.pass(18);
  expect(await site.entries()).toMatchObject([{ id: "sick/restarting" }]);
  site.box("w").sickness.mend("keeps-restarting");
  await site.pass(14);
  expect(await site.entries()).toMatchObject([{ id: "sick/runtime-down" }]);
});

test("restarts that people order count for nothing, and leave no record", async () => {
  const site = await startSite({ machines: ["w"] });
  // The watch must show a Ready Node as soon as a run can read it, as a real one does.
  site.world.api.watchMs = 1000;
  for (let times = 0; times < 5; times += 1) {
    expect(await site.ended(await site.say(powerCycle.on.type, { machine: "w" }))).toBe("ok");
    await site.pass(3);
  }
  expect(await site.entries()).toEqual([]);
  expect((await site.runtime.store.kv.list("seen")).filter(({ key }) => healthRecord.isKey(key))).toEqual([]);
});

test("GPUs that nobody declared are missed after a restart, until a person dismisses that", async () => {
  const site = await startSite({ machines: ["w"], functions: [gpuDismiss] });
  let count = 4;
  site.showNodes((nodes) => nodes.map((node) => ({ ...node, gpus: { allocatable: count, capacity: count } })));
  await site.pass(6);
  count = 3;
  await site.restart();
  await site.pass(8);
  expect(await site.entries()).toMatchObject([{ id: "sick/gpus-missing", why: "its Node offers 3 of 4 GPUs" }]);
  await site.say(gpuFaultsDismissed.type, { machine: "w" });
  await site.pass(3);
  expect(await site.entries()).toEqual([]);
});

test("only machines that do not serve are asked, and few at a time", async () => {
  const names = Array.from({ length: 50 }, (_, at) => `w${at}`);
  const site = await startSite({ machines: [...names, "well"] });
  const { os } = site.ports;
  let [now, most] = [0, 0];
  const asked = vi.spyOn(os, "signsOfLife").mockImplementation(async () => {
    most = Math.max(most, ++now);
    await site.clock.sleep(3000);
    now -= 1;
    return [];
  });
  for (const name of names) site.box(name).host.sick = "container runtime is down";
  await site.pass(1.25);
  expect([most, asked.mock.calls.map(([name]) => name).toSorted()]).toEqual([32, names.toSorted()]);
});

test("a trouble does not last in a boot that its record does not have yet", async () => {
  const site = await startSite({ machines: [{ name: "w", gpus: 2 }] });
  site.box("w").sickness.begin("missing-gpus");
  await site.pass(8);
  const node = await site.ports.cluster.node("w");
  const lasts = async (bootID) => (await site.ports.diagnoses.of("w", { ...node, bootID })).lasting;
  expect([await lasts(node.bootID), await lasts("another")]).toEqual([true, false]);
});
