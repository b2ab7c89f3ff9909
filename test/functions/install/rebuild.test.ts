import { expect, test } from "vitest";
import { planEvent } from "#events";
import rebuild from "#functions/install/rebuild.ts";
import nodeLost from "#functions/recovery/node-lost.ts";
import { breakSystem, cluster, endOf, inService, rebuilt, story, wasUntouched } from "../clusters.ts";
import { rack, seenToGo, startRig, untouched } from "../rig.ts";

test("a worker is wiped, reinstalled on its declared disk alone, and proven before it gets pods again", async () => {
  const rig = await cluster();
  const { box, world } = rig;
  world.configs.declare("gpu-02", { labels: { gpu: "a100" }, taints: { dedicated: "gpu:NoSchedule" } });
  box.pods = [{ name: "train-0", owner: "StatefulSet/train" }];
  const { run, status } = await rebuilt(rig);
  expect(status).toBe("ok");
  expect(box.did).toEqual({ ...untouched, on: 1, off: 1, cordon: 1, uncordon: 1, drain: 1, wipe: 1, apply: 1, install: 1, settle: 1 });
  expect(box.node).toMatchObject({ labels: { gpu: "a100" }, taints: { dedicated: "gpu:NoSchedule" } });
  await inService(rig);
  expect(await story(rig, run)).toMatchInlineSnapshot(`
    [
      "its configuration is right",
      "look at what would be wiped",
      "wipe it",
      "look at what would be wiped after the answer",
      "its BMC can send it to the network",
      "cache what it boots",
      "pull the installer",
      "storage can do without it",
      "find room for its pods",
      "note its boot id",
      "see that its BMC answers",
      "find its Node",
      "+ cordon",
      "cordon: cordon",
      "drain",
      "see that it may still be wiped",
      "look at it again, out of service",
      "see whether it serves, and its etcd member",
      "see what it can do by itself",
      "power off: force-off",
      "let it be off long enough",
      "+ arm",
      "arm",
      "+ boot-override",
      "send it to the network: boot-once",
      "+ half-installed",
      "power on: power-on",
      "it asks what to boot, to be wiped",
      "it has loaded what wipes it",
      "+ boot-override",
      "send it to the network again: boot-once",
      "it asks what to boot, to be installed",
      "it has loaded what installs it",
      "its Talos has started in memory",
      "it waits in maintenance",
      "read its disks in maintenance",
      "hand it its configuration: configure",
      "- arm",
      "end its arm",
      "it answers as ours",
      "read its boot override",
      "- boot-override",
      "its boot override is gone",
      "it runs from its disk as declared",
      "- half-installed",
      "it is installed",
      "its Node has come",
      "labels and taints",
      "a new boot id",
      "untaint",
      "Node Ready and GPUs allocatable",
      "Talos is running",
      "what its kubelet asks for",
      "note its checks",
      "see whether it is the only Node for pods",
      "it takes pods",
      "- cordon",
      "uncordon",
      "after the uncordon: it takes pods",
    ]
  `);
});

test("the question and the plan show what is wiped and what is kept: disks by serial, pods, and pods that cannot be replaced", async () => {
  const rig = await cluster();
  rig.box.system.disks.push({
    device: "/dev/sda",
    serial: "WD-0042",
    wwid: "naa.5",
    size: 4_000_787_030_016,
    found: ["bluestore"],
    system: false,
  });
  rig.box.pods = [
    { name: "train-0", namespace: "ml" },
    { name: "db-0", irreplaceable: "pet" },
    { name: "log", daemonSet: true },
  ];
  const run = await rig.say("rebuild-requested", { machine: "gpu-02", reason: "new firmware" });
  await rig.until("it asks", async () => (await rig.summary(run))?.status === "asking");
  const asked = (await rig.journal(run)).find((entry) => entry.is === "asked");
  expect(asked).toMatchObject({
    ask: "Wipe gpu-02 (worker) and install Talos v1.13.9 on /dev/nvme0n1 (480 GB, serial S-gpu-02), contains gpt? Pods on it: ml/train-0, default/db-0 (pet). It needs factory.talos.dev after the wipe, which is not checked if it has the installer cached.",
    plan: {
      machine: "gpu-02",
      version: "v1.13.9",
      disks: {
        wiped: "/dev/nvme0n1 (480 GB, serial S-gpu-02), contains gpt",
        kept: ["/dev/sda (4001 GB, serial WD-0042), contains bluestore"],
      },
      pods: ["ml/train-0", "default/db-0 (pet)"],
    },
  });
  await rig.answer(run, false);
  expect(await rig.ended(run)).toBe("denied");
  wasUntouched(rig.box);
});

test("a machine that is declared disposable is wiped without a question", async () => {
  const rig = await cluster({ worker: { disposable: true } });
  const run = await rig.say("rebuild-requested", { machine: "gpu-02" });
  expect(await rig.ended(run)).toBe("ok");
  expect((await rig.journal(run)).some((entry) => entry.is === "asked")).toBe(false);
  await inService(rig);
});

test("a machine whose system does not start is rebuilt too, and the question says that its disks could not be read", async () => {
  const rig = await cluster();
  await breakSystem(rig);
  const run = await rig.say("rebuild-requested", { machine: "gpu-02" });
  await rig.answer(run, true);
  expect(await endOf(rig, run)).toMatchObject({ status: "ok" });
  const asked = (await rig.journal(run)).find((entry) => entry.is === "asked");
  expect(asked).toMatchObject({
    ask: expect.stringContaining("on the disk with serial S-gpu-02? Its disks could not be read: its Talos does not answer"),
    plan: { disks: { unread: expect.stringContaining("does not answer") } },
  });
  // Started from the network, Talos finds its configuration on the disk and serves.
  expect(rig.box.did).toMatchObject({ drain: 1, wipe: 1, install: 1 });
  await inService(rig);
});

test("a lost machine is taken over from its recovery, with the marks that the recovery has set", async () => {
  const rig = await cluster({ functions: [rebuild, nodeLost] });
  rig.box.hang();
  rig.box.volumes = ["pvc-1"];
  rig.box.host.detachNeverBegins = true;
  await rig.clock.sleep(60_000);
  await seenToGo(rig);
  const recovery = await rig.say("node-lost", { machine: "gpu-02" }, { origin: "external" });
  await rig.until("it is fenced", () => rig.box.node.taintedAt !== undefined);
  rig.box.host.detachNeverBegins = false;
  // It is started once more before it is wiped, so that its disks can be read.
  const { status } = await rebuilt(rig);
  expect(await rig.ended(recovery)).toBe("superseded");
  expect(status).toBe("ok");
  expect(rig.box.did).toMatchObject({ off: 2, on: 2, wipe: 1, install: 1, taint: 1, untaint: 1 });
  await inService(rig);
});

test("two requests at the same time rebuild the machine once, and the second asks again", async () => {
  const rig = await cluster();
  const first = await rig.say("rebuild-requested", { machine: "gpu-02" });
  const second = await rig.say("rebuild-requested", { machine: "gpu-02" });
  await rig.answer(first, true);
  expect(await rig.ended(first)).toBe("ok");
  await rig.answer(second, false);
  expect(await rig.ended(second)).toBe("denied");
  expect(rig.box.did).toMatchObject({ wipe: 1, install: 1 });
  await inService(rig);
});

test("the same event twice is one run, and a sender without a name is refused", async () => {
  const rig = await cluster();
  const data = { machine: "gpu-02" };
  const run = await rig.say("rebuild-requested", data, { id: "e-1" });
  expect(await rig.say("rebuild-requested", data, { id: "e-1" })).toBe(run);
  await expect(rig.say("rebuild-requested", data, { origin: "external" })).rejects.toMatchObject({ code: "LO_EVENT_FORBIDDEN" });
  expect(await rig.runsOf("gpu-02")).toHaveLength(1);
  await rig.answer(run, false);
});

test.each(["gpu-02", "cp-01"])("a plan for %s shows every step with the verdicts of the guards, and touches nothing", async (machine) => {
  const rig = await cluster();
  const incoming = { type: "rebuild-requested", data: { machine }, origin: "operator", source: "test", actor: "alice" } as const;
  const [plan] = await planEvent(rig.runtime, incoming);
  expect(plan?.stops).toBeUndefined();
  const acts = plan?.steps.filter(({ verdicts }) => verdicts).map(({ step }) => step);
  expect(acts).toEqual([
    "cordon",
    ...(machine === "cp-01" ? ["leave etcd"] : []),
    ...["power off", "send it to the network", "power on", "send it to the network again"],
    "hand it its configuration",
  ]);
  wasUntouched(rig.world.machine(machine));
  expect(rig.world.snapshots.kept.size).toBe(0);
  expect(await rig.world.netboot.arms.of(machine)).toBeUndefined();
});

test("a rebuild that was ordered for a lost machine keeps it while it waits for a person, and a rebuild of a healthy one does not hide its loss", async () => {
  const rig = await startRig({ machines: rack, watch: true, functions: [nodeLost, rebuild] });
  await rig.clock.sleep(120_000);
  const [lost, healthy] = [rig.world.machine("gpu-01"), rig.world.machine("gpu-02")];
  lost.hang();
  await rig.until("it is missed", async () => (await rig.runsOf("gpu-01")).length === 1);
  const ordered = await rig.say("rebuild-requested", { machine: "gpu-01" });
  await rig.until("it asks", async () => (await rig.summary(ordered))?.status === "asking");
  await rig.say("hold-released", { scope: "machine", name: "gpu-05" });
  await rig.clock.sleep(3_600_000);
  expect(await rig.summary(ordered)).toMatchObject({ status: "asking" });

  const waits = await rig.say("rebuild-requested", { machine: "gpu-02" });
  await rig.until("it asks", async () => (await rig.summary(waits))?.status === "asking");
  await rig.say("node-lost", { machine: "gpu-02" }, { origin: "external" });
  await rig.clock.sleep(600_000);
  expect(await rig.summary(waits)).toMatchObject({ status: "asking" });
  healthy.hang();
  await rig.until("it is recovered", () => healthy.did.on === 1);
});

test("among many pods, the question names the one with a hostPath", async () => {
  const rig = await cluster();
  rig.box.pods = [...Array.from({ length: 9 }, (_, at) => ({ name: `web-${at}` })), { name: "files", hostPath: true }];
  const run = await rig.say("rebuild-requested", { machine: "gpu-02" });
  await rig.until("it asks", async () => (await rig.summary(run))?.status === "asking");
  expect((await rig.summary(run))?.reason).toContain("Pods on it: default/files (local-volume), default/web-0");
});
