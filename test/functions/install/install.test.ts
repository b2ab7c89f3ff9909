import { describe, expect, test } from "vitest";
import { mirrorProblems } from "#adapters/machineconfig/rules/boot-mirror.ts";
import { planEvent } from "#events";
import install from "#functions/install/install.ts";
import powerOff from "#functions/power/power-off.ts";
import type { FakeMachineOptions } from "#functions/testing/mod.ts";
import { cluster as anyCluster, controlPlanes, endOf, inService, leftDisarmed, story, wasUntouched } from "../clusters.ts";
import { type Rig, startRig, untouched } from "../rig.ts";
import { losing, tellInstalled } from "./everywhere-install.ts";

/** A cluster, and `gpu-02` as a new machine: off and blank unless it is given otherwise. */
const cluster = (worker: Partial<FakeMachineOptions> = { blank: true }) => anyCluster({ functions: [install, powerOff], worker });

/** It is on, started from an image that somebody has put in. */
async function inMaintenance(rig: Rig): Promise<void> {
  const box = rig.world.machine("gpu-02");
  box.override = { target: "cd", once: true, uri: "http://somewhere/metal.iso" };
  box.press("on");
  await rig.until("it waits", () => box.answers() === "maintenance");
}

test("a machine that is off is installed, joins the cluster and is proven; nothing is drained, cordoned or switched off", async () => {
  const rig = await cluster();
  const run = await rig.say("install-requested", { machine: "gpu-02" });
  await rig.answer(run, true);
  expect(await endOf(rig, run)).toMatchObject({ status: "ok" });
  expect(rig.box.did).toEqual({ ...untouched, on: 1, apply: 1, install: 1 });
  expect((await rig.journal(run)).find((entry) => entry.is === "asked")).toMatchObject({
    ask: "Install Talos v1.13.9 on the disk with serial S-gpu-02 of gpu-02 (worker, off)? Its disks could not be read: its Talos does not answer (no answer in 5s).",
  });
  await inService(rig);
});

test("a machine in maintenance gets its configuration there, and its power is not touched", async () => {
  const rig = await cluster();
  await inMaintenance(rig);
  const run = await rig.say("install-requested", { machine: "gpu-02" });
  await rig.answer(run, true);
  expect(await endOf(rig, run)).toMatchObject({ status: "ok" });
  expect(rig.box.did).toEqual({ ...untouched, on: 1, apply: 1, install: 1 });
  expect(rig.box.writes).toEqual([]);
  expect((await rig.journal(run)).find((entry) => entry.is === "asked")).toMatchObject({
    ask: "Install Talos v1.13.9 on /dev/nvme0n1 (480 GB, serial S-gpu-02), empty of gpu-02 (worker, maintenance)?",
  });
  await inService(rig);
});

test("a control plane joins etcd, and the quorum is not checked", async () => {
  const machines = [...controlPlanes, { name: "cp-04", role: "control-plane", blank: true, disposable: true } as const];
  const rig = await anyCluster({ functions: [install], machines });
  const run = await rig.say("install-requested", { machine: "cp-04" });
  expect(await endOf(rig, run)).toMatchObject({ status: "ok" });
  expect(rig.world.etcd.of("cp-04")).toMatchObject({ learner: false, started: true });
  await inService(rig, "cp-04");
});

describe("refuses, and touches nothing:", () => {
  const refused = async (rig: Rig, machine = "gpu-02") => {
    const run = await rig.say("install-requested", { machine });
    const { status, reason } = await endOf(rig, run);
    expect(status, reason).toBe("refused");
    return reason;
  };

  test("a machine that serves", async () => {
    const rig = await cluster({});
    expect(await refused(rig)).toContain(
      "gpu-02 is neither off nor waiting for a configuration: TLS, CN=gpu-02. Nothing was done. To wipe",
    );
    wasUntouched(rig.box);
  });

  test("a machine that is on but does not answer, because nobody knows what it runs", async () => {
    const rig = await cluster({});
    rig.box.hang();
    expect(await refused(rig)).toContain("power On, and its Talos does not answer");
    wasUntouched(rig.box);
  });

  test("a machine that is off but has a Node", async () => {
    const rig = await cluster({ off: true });
    expect(await refused(rig)).toContain("gpu-02 is already in the cluster as Node gpu-02");
    wasUntouched(rig.box);
  });

  test("a machine of another cluster", async () => {
    const rig = await cluster({});
    rig.box.system.faults.foreign = true;
    expect(await refused(rig)).toContain("issued by another cluster");
    wasUntouched(rig.box);
  });

  test("foreign signatures on the declared disk, found in maintenance", async () => {
    const rig = await cluster({ blank: true, disposable: true });
    await inMaintenance(rig);
    rig.box.system.disks[0]?.found.push("bluestore");
    expect(await refused(rig)).toContain("some of this does not belong to Talos (nvme0n1: bluestore)");
    expect(rig.box.did).toMatchObject({ apply: 0, install: 0 });
  });

  test("another machine in maintenance at its address", async () => {
    const rig = await cluster({ blank: true, disposable: true });
    await inMaintenance(rig);
    rig.box.system.faults.identity = { serial: "SN-OTHER" };
    expect(await refused(rig)).toContain("serial SN-OTHER");
    expect(rig.box.did.apply).toBe(0);
  });

  test("a configuration that installs on a mirror", async () => {
    const rig = await cluster({ blank: true, disposable: true });
    rig.world.configs.wrong.set("gpu-02", mirrorProblems([{ machine: { install: { disk: "/dev/md0" } } }]));
    expect(await refused(rig)).toMatch(/selects a RAID mirror.*Install it with talosctl/);
    expect(rig.box.writes).toEqual([]);
  });

  test("a wrong configuration", async () => {
    const rig = await cluster();
    const problem = { code: "x", level: "error", path: "machine.token", message: "it is missing", fix: "Give it" } as const;
    rig.world.configs.wrong.set("gpu-02", [problem]);
    expect(await refused(rig)).toContain("machine.token: it is missing");
    wasUntouched(rig.box);
  });
});

test("a machine is not installed while the cluster does not answer, because the cluster may know the machine", async () => {
  const rig = await cluster({ blank: true, disposable: true });
  rig.world.api.reachable = false;
  const run = await rig.say("install-requested", { machine: "gpu-02" });
  expect(await endOf(rig, run)).toMatchObject({ status: "failed", reason: expect.stringContaining("connection refused") });
  wasUntouched(rig.box);
});

test("a control plane is installed without a cluster if etcd runs nowhere, and waits for the bootstrap", async () => {
  const machines = [...controlPlanes.map((one) => ({ ...one, blank: true, disposable: true })), { name: "gpu-02", blank: true }];
  const rig = await anyCluster({ functions: [install], machines });
  const run = await rig.say("install-requested", { machine: "cp-02" });
  expect(await endOf(rig, run)).toMatchObject({ status: "ok" });
  expect(rig.world.machine("cp-02").did).toEqual({ ...untouched, on: 1, apply: 1, install: 1 });
  expect(rig.world.etcd.members).toEqual([]);
  expect(await story(rig, run)).not.toContain("its Node has come");

  rig.world.machine("cp-02").hang();
  const other = await rig.say("install-requested", { machine: "cp-03" });
  expect(await endOf(rig, other)).toMatchObject({ status: "failed", reason: expect.stringContaining("connection refused") });
  wasUntouched(rig.world.machine("cp-03"));
});

test("Talos on the disk starts instead of the installation: nothing is wiped, and the run fails with a clear reason", async () => {
  const rig = await cluster({ off: true, disposable: true });
  rig.box.node.exists = false;
  const run = await rig.say("install-requested", { machine: "gpu-02" });
  const { status, reason } = await endOf(rig, run);
  expect(status).toBe("failed");
  expect(reason).toContain("If its disk still has a configuration, Talos uses that one, and you need lightsout rebuild");
  expect(rig.box.did).toMatchObject({ wipe: 0, install: 0, off: 0 });
  await leftDisarmed(rig, "Talos did not request a configuration");
});

test("a machine that is declared to boot an image is installed from it", async () => {
  const rig = await cluster({ blank: true, disposable: true });
  rig.world.netboot.ways.set("gpu-02", { by: "media", uri: "http://10.0.10.2:7481/assets/metal.iso" });
  const run = await rig.say("install-requested", { machine: "gpu-02" });
  expect(await endOf(rig, run)).toMatchObject({ status: "ok" });
  expect(rig.box.did).toMatchObject({ on: 1, off: 0, apply: 1, install: 1 });
  expect(await story(rig, run)).not.toContain("+ arm");
  await inService(rig);
});

test("an event that claims to come from a bootstrap is asked about like any other", async () => {
  const rig = await cluster();
  for (const id of ["forged", "install gpu-02"]) {
    const { runs } = await rig.worker.accept({
      type: "install-requested",
      data: { machine: "gpu-02" },
      origin: "operator",
      source: "lightsout/test/run/0123456789abcdef",
      actor: "mallory",
      id,
    });
    const run = runs[0] ?? "";
    await rig.answer(run, false);
    expect(await rig.ended(run)).toBe("denied");
  }
  wasUntouched(rig.box);
});

test.for(["auto", "observe"] as const)("at trust %s, the attention list offers install for a new machine", async (trust) => {
  const rig = await startRig({ machines: ["w", { name: "new", blank: true, trust }], functions: [install], watch: true });
  await rig.clock.sleep(15 * 60_000);
  const entries = (await rig.runtime.attention.all()).filter(({ machines }) => machines.includes("new"));
  expect(entries.map(({ commands }) => commands)).toEqual([expect.arrayContaining(["lightsout install new"])]);
});

describe("without a declared disk", () => {
  async function diskless(): Promise<Rig> {
    const rig = await cluster();
    rig.world.configs.declare("gpu-02", { disk: undefined });
    return rig;
  }

  test.for(["pxe", "first", "media"] as const)("a machine that boots by %s is started to list its disks", async (by) => {
    const rig = await diskless();
    rig.world.netboot.ways.set("gpu-02", by === "media" ? { by, uri: "http://boot.test/metal.iso" } : { by });
    const listing = await rig.say("install-requested", { machine: "gpu-02" });
    await rig.answer(listing, true);
    const { reason } = await endOf(rig, listing);
    expect(reason).toContain("Its disks: /dev/nvme0n1 (480 GB, serial S-gpu-02), empty");
    expect(reason).toContain("lightsout init --add --name gpu-02 --disk <serial or WWID>");
    expect(rig.box.did).toEqual({ ...untouched, on: 1 });

    // After a network boot, a fake machine waits at a temporary address.
    const off = by === "media" ? 0 : 1;
    expect(reason?.includes("lightsout power off gpu-02 --hard")).toBe(off === 1);
    if (off)
      expect(await endOf(rig, await rig.say("power-off-requested", { machine: "gpu-02", hard: true }))).toMatchObject({ status: "ok" });
    rig.world.configs.declare("gpu-02", { disk: { serial: "S-gpu-02" } });
    const run = await rig.say("install-requested", { machine: "gpu-02" });
    await rig.answer(run, true);
    expect(await endOf(rig, run)).toMatchObject({ status: "ok" });
    expect(rig.box.did).toEqual({ ...untouched, off, on: 1 + off, apply: 1, install: 1 });
    await inService(rig);
  });

  test("a machine stays off if you decline", async () => {
    const rig = await diskless();
    const run = await rig.say("install-requested", { machine: "gpu-02" });
    await rig.answer(run, false);
    expect(await rig.ended(run)).toBe("denied");
    wasUntouched(rig.box);
  });

  test("a machine that somebody starts meanwhile is left alone, and its disks are then listed without a question", async () => {
    const rig = await diskless();
    const run = await rig.say("install-requested", { machine: "gpu-02" });
    await rig.until("it asks", async () => (await rig.journal(run)).some(({ is }) => is === "asked"));
    await inMaintenance(rig);
    await rig.answer(run, true);
    expect((await endOf(rig, run)).reason).toContain("Somebody powered gpu-02 on");
    expect((await endOf(rig, await rig.say("install-requested", { machine: "gpu-02" }))).reason).toContain("Its disks: /dev/nvme0n1");
    expect(rig.box.writes).toEqual([]);
  });
});

tellInstalled(
  {
    spec: install,
    data: { machine: "gpu-02" },
    machines: [...controlPlanes, { name: "gpu-02", blank: true }],
    machine: "gpu-02",
    prepare: (world) => world.configs.declare("gpu-02", { disk: undefined }),
    ends: ["refused", expect.stringContaining("Its disks: /dev/nvme0n1")],
    always: (world, where) => expect([untouched, { ...untouched, on: 1 }], where).toContainEqual(world.machine("gpu-02").did),
    good: (_, where) => expect.fail(`it succeeded without a disk: ${where}`),
  },
  "listing disks, with lost answers",
  "crash",
  losing,
);

test("an old certificate request does not stop the plan for a machine that is off", async () => {
  const rig = await cluster();
  const plan = () => planEvent(rig.runtime, { type: "install-requested", data: { machine: "gpu-02" }, source: "test", origin: "operator" });
  const clean = await plan();
  expect(JSON.stringify(clean)).toContain("what its kubelet asks for");
  rig.world.askServing("gpu-02");
  expect(await plan()).toEqual(clean);
});
