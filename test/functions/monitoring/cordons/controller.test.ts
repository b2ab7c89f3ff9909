import { expect, test } from "vitest";
import { startSite } from "../../control-plane/site.ts";
import { only } from "../../controllers.ts";
import { operatorOf, screenOf } from "../../scaling/operator.ts";

const start = () => startSite({ planes: 0, adapt: only(["recovery", "cordons", "attention"]) });

test("someone else's cordon stays, is news from four hours on across a restart, and alerts after a reboot", async () => {
  const site = await start();
  const box = site.box("w-01");
  box.node.unschedulable = true;
  await site.pass(1);
  expect((await operatorOf(site).why("w-01")).answer).toMatch(/^Someone else has cordoned .* kubectl uncordon w-01$/);
  await site.pass(229);
  expect(await site.entriesWithoutNews()).toEqual([]);
  await site.restart();
  await site.pass(15);
  expect(await site.entriesWithoutNews()).toEqual([]);
  expect((await operatorOf(site).attention()).filter(({ kind }) => kind === "foreign-cordon")).toMatchObject([{ severity: "news" }]);

  box.press("off");
  await site.pass(20);
  const board = await screenOf(site).board();
  expect(board).toMatchObject({ down: [], questions: [{ machine: "w-01", canWait: true }] });
  expect(board.machines.find(({ id }) => id === "w-01").outForRepair).toMatchObject({ reason: "cordon", serving: false });
  box.press("on");
  await site.pass(10);
  expect(await site.entriesWithoutNews()).toEqual([]);
  await site.pass(15);
  const commands = ["kubectl uncordon w-01", "lightsout why w-01"];
  const why = expect.stringContaining("w-01 has rebooted since, and is healthy");
  expect(await site.entriesWithoutNews()).toMatchObject([{ kind: "foreign-cordon", machines: ["w-01"], why, commands }]);
  expect(box.did.uncordon).toBe(0);
  await site.say("hold-requested", { scope: "machine", name: "w-01", reason: "burn-in" });
  await site.pass(2);
  expect(await site.entriesWithoutNews()).toEqual([]);
});

test("a cordon alerts for a pod that fits only there, and stays listed when that pod is gone", async () => {
  const site = await start();
  const { node } = site.box("w-01");
  Object.assign(node, { unschedulable: true, labels: { ...node.labels, disk: "fast" } });
  site.world.workloads.set("too-large", { replicas: 1, cpu: 10_000 });
  await site.pass(250);
  expect(await site.entriesWithoutNews()).toEqual([]);
  site.world.workloads.set("db", { replicas: 1, nodeSelector: { disk: "fast" } });
  await site.pass(15);
  expect(await site.entriesWithoutNews()).toMatchObject([
    { why: expect.stringContaining("default/db-0 is waiting, and fits only on w-01") },
  ]);
  site.world.workloads.set("db", { replicas: 0 });
  await site.pass(15);
  expect(await site.entriesWithoutNews()).toMatchObject([{ kind: "foreign-cordon" }]);
  node.unschedulable = false;
  await site.pass(3);
  expect(await site.entriesWithoutNews()).toEqual([]);
});

test("a cordon does not alert for a Job that is queued for busy Nodes, but for a Job that fits only there", async () => {
  const site = await start();
  const { ports, workloads } = site.world;
  const { list } = ports.scheduling;
  // The fake scheduler has only Deployments.
  const asJob = (pod) => ({ ...pod, workload: pod.workload.replace("/Deployment/", "/Job/") });
  ports.scheduling.list = () => list().then((load) => ({ ...load, pending: load.pending.map(asJob) }));
  site.box("w-01").node.unschedulable = true;
  workloads.set("queued", { replicas: 20, cpu: 30 });
  await site.pass(250);
  expect(workloads.pending("queued")).not.toEqual([]);
  expect(await site.entriesWithoutNews()).toEqual([]);
  workloads.set("pinned", { replicas: 1, nodeSelector: { "kubernetes.io/hostname": "w-01" } });
  await site.pass(15);
  expect(await site.entriesWithoutNews()).toMatchObject([{ why: expect.stringContaining("default/pinned-0 is waiting") }]);
});

test("short cordons that move through a rack do not add up", async () => {
  const site = await start();
  for (const name of ["w-01", "w-02", "w-01"]) {
    for (const box of site.world.machines()) box.node.unschedulable = box.name === name;
    await site.pass(90);
    expect(await site.entriesWithoutNews()).toEqual([]);
  }
});
