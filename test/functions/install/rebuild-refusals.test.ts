import { describe, expect, test } from "vitest";
import { mirrorProblems } from "#adapters/machineconfig/rules/boot-mirror.ts";
import type { FakeMachine } from "#functions/testing/mod.ts";
import { cluster, endOf, rebuilt, rebuiltUnasked, wasUntouched } from "../clusters.ts";
import { type Rig, shows } from "../rig.ts";
import { gpu, podsOf, shapeOf, sleeperOf } from "../shapes.ts";

/** Asks for it; returns how it ended without anybody having been asked. */
async function refusal(rig: Rig): Promise<string> {
  const run = await rig.say("rebuild-requested", { machine: "gpu-02" });
  const { status, reason } = await endOf(rig, run);
  expect(status, reason).toBe("refused");
  expect((await rig.journal(run)).some((entry) => entry.is === "asked")).toBe(false);
  return reason;
}

describe("refuses before anybody is asked, and touches nothing:", () => {
  const disk = (change: Partial<FakeMachine["system"]["disks"][number]>) => (box: FakeMachine) => {
    box.system.disks.push({ device: "/dev/sda", serial: "WD-0042", wwid: "naa.5", size: 4e12, found: [], system: false, ...change });
  };
  test.each<[string, (box: FakeMachine, rig: Rig) => unknown, string]>([
    [
      "a configuration with errors",
      (_, { world }) => {
        const problem = { path: "machine.install.image", fix: "Name the factory's installer", code: "x" } as const;
        world.configs.wrong.set("gpu-02", [
          { ...problem, level: "warning", message: "a remark" },
          { ...problem, level: "error", message: "it is of another version" },
          { ...problem, level: "error", message: "and no secret" },
        ]);
      },
      "The configuration of gpu-02 is invalid: machine.install.image: it is of another version (and 1 more). Name the factory's installer. Nothing was installed",
    ],
    [
      "nothing declared",
      (_, { world }) => world.configs.declare("gpu-02", { disk: undefined }),
      "the disk to install on is not declared by serial or WWID",
    ],
    [
      "a declared disk that the machine does not have",
      (_, { world }) => world.configs.declare("gpu-02", { disk: { serial: "S-old" } }),
      "it does not have the disk with serial S-old. It has: /dev/nvme0n1 (480 GB, serial S-gpu-02), contains gpt",
    ],
    [
      "a disk of Ceph, ZFS or LVM",
      (box) => box.system.disks[0]?.found.push("bluestore", "lvm2"),
      "some of this does not belong to Talos (nvme0n1: bluestore, nvme0n1: lvm2)",
    ],
    [
      "Talos on another disk than the declared one, because the wipe would hit that disk",
      (box, { world }) => {
        disk({})(box);
        world.configs.declare("gpu-02", { disk: { wwid: "naa.5" } });
      },
      "Talos is installed on /dev/nvme0n1 (480 GB, serial S-gpu-02), contains gpt, but the disk with WWID naa.5 is declared",
    ],
    [
      "a configuration that installs on a mirror",
      (_, { world }) => world.configs.wrong.set("gpu-02", mirrorProblems([{ machine: { install: { disk: "/dev/md0" } } }])),
      "cannot be installed: machine.install.disk: /dev/md0 selects a RAID mirror",
    ],
    ["Talos on a mirror", disk({ device: "/dev/md127", system: true }), "Talos is installed on the RAID mirror /dev/md127"],
    ["two disks with the declared serial", disk({ serial: "S-gpu-02" }), "2 disks match the disk with serial S-gpu-02"],
    [
      "a machine of another cluster at its address",
      (box) => Object.assign(box.system.faults, { foreign: true }),
      "the machine at its address is not in this cluster",
    ],
    [
      "another machine of this cluster at its address",
      (box) => Object.assign(box.system.faults, { identity: { uuid: "1a111111-2222-3333-4444-555555555555" } }),
      "the machine at its address reports uuid 1a111111-2222-3333-4444-555555555555",
    ],
    [
      "a machine that reports no identity",
      (box) => Object.assign(box.system.faults, { identity: { uuid: undefined, serial: "0" } }),
      "reports uuid none",
    ],
  ])("%s", async (_, prepare, reason) => {
    const rig = await cluster();
    prepare(rig.box, rig);
    expect(await refusal(rig)).toContain(reason);
    wasUntouched(rig.box);
  });
});

describe("ends before the cordon, and touches nothing:", () => {
  test("storage that is not healthy", async () => {
    const rig = await cluster();
    Object.assign(rig.world.storage, { healthy: false, why: "3 of 12 OSDs are down" });
    const { status, reason } = await rebuiltUnasked(rig);
    expect(status).toBe("refused");
    expect(reason).toContain("gpu-02 cannot be taken down while storage is not healthy: 3 of 12 OSDs are down");
    wasUntouched(rig.box);
  });

  test("storage that gives no answer", async () => {
    const rig = await cluster();
    rig.world.storage.throws = new Error("no response from the Ceph operator");
    const { status, reason } = await rebuilt(rig);
    expect([status, reason]).toEqual(["failed", "no response from the Ceph operator"]);
    wasUntouched(rig.box);
  });

  test("boot assets that cannot be downloaded", async () => {
    const rig = await cluster();
    rig.world.netboot.missing.set("gpu-02", "kernel-amd64 has another checksum");
    const { status, reason } = await rebuilt(rig);
    expect([status, reason]).toEqual(["failed", "gpu-02: kernel-amd64 has another checksum"]);
    wasUntouched(rig.box);
  });

  test("a hold", async () => {
    const rig = await cluster();
    await rig.say("hold-requested", { scope: "machine", name: "gpu-02", reason: "hands in it" });
    const { status, reason } = await rebuiltUnasked(rig);
    expect(status).toBe("refused");
    expect(reason).toContain("hands in it");
    wasUntouched(rig.box);
  });

  test("a machine that runs Lightsout, unless a person confirms its name", async () => {
    const rig = await cluster({ worker: { carriesLightsout: true } });
    const { status, reason } = await rebuiltUnasked(rig);
    expect(status).toBe("refused");
    expect(reason).toContain("--confirm gpu-02");
    wasUntouched(rig.box);
    const run = await rig.say("rebuild-requested", { machine: "gpu-02", confirm: "gpu-02" });
    await rig.answer(run, true);
    expect(await rig.ended(run)).toBe("ok");
  });
});

test("with trust observe everything is decided and nothing is done", async () => {
  const rig = await cluster({ worker: { trust: "observe" } });
  expect((await rebuiltUnasked(rig)).status).toBe("observed");
  wasUntouched(rig.box);
});

test("pods that do not fit on other Nodes are shown to a person, even if the machine is disposable", async () => {
  const rig = await cluster({ worker: { disposable: true } });
  const { template } = sleeperOf("gpu-02", { [gpu]: 8 });
  const node = { template, free: template.room, pods: podsOf("train", 1, shapeOf({ [gpu]: 8 })), ready: true, cordoned: false };
  rig.world.api.load = { pending: [], nodes: new Map([["gpu-02", node]]) };
  const run = await rig.say("rebuild-requested", { machine: "gpu-02" });
  await rig.answer(run, false);
  expect(await endOf(rig, run)).toMatchObject({ status: "denied" });
  expect((await rig.journal(run)).find((entry) => entry.is === "asked")).toMatchObject({
    ask: "The pods of gpu-02 do not fit on other Nodes: no other node has room for train-0. Stop them and continue?",
  });
  wasUntouched(rig.box);
});

test("a machine that is already down is not held back by storage that lacks it", async () => {
  const rig = await cluster();
  rig.box.hang();
  await rig.clock.sleep(60_000);
  Object.assign(rig.world.storage, { healthy: false, why: "an OSD is down" });
  expect((await rebuilt(rig)).status).toBe("ok");
});

test("a disk that contains something else by the time a person agrees is not wiped", async () => {
  const rig = await cluster();
  const run = await rig.say("rebuild-requested", { machine: "gpu-02" });
  await rig.until("it asks", async () => (await rig.summary(run))?.status === "asking");
  rig.box.system.disks[0]?.found.push("zfs_member");
  await rig.answer(run, true);
  const { status, reason } = await endOf(rig, run);
  expect(status).toBe("refused");
  expect(reason).toContain("some of this does not belong to Talos (nvme0n1: zfs_member)");
  expect(rig.box.did).toMatchObject({ off: 0, wipe: 0 });
});

test("a disk that is declared while the question is open is asked about before it is wiped", async () => {
  const rig = await cluster();
  const run = await rig.say("rebuild-requested", { machine: "gpu-02" });
  await rig.until("it asks", async () => (await rig.summary(run))?.status === "asking");
  const disk = { device: "/dev/sda", serial: "WD-0042", size: 4e12, found: [], system: false };
  rig.box.system.disks[0] = { ...disk, device: "/dev/nvme0n1", serial: "S-new", system: true };
  rig.world.configs.declare("gpu-02", { disk: { serial: "S-new" } });
  await rig.answer(run, true);
  await shows(rig, run, "on /dev/nvme0n1 (4000 GB, serial S-new)");
  await rig.answer(run, false);
  expect(await endOf(rig, run)).toMatchObject({ status: "denied" });
  expect(rig.box.did).toMatchObject({ off: 0, wipe: 0 });
});

test.each<[string, (rig: Awaited<ReturnType<typeof cluster>>) => void, string]>([
  [
    "another disk",
    ({ box, world }) => {
      box.system.disks.push({ device: "/dev/sda", serial: "S-new", size: 4e12, found: [], system: false });
      world.configs.declare("gpu-02", { disk: { serial: "S-new" } });
    },
    "the approval was to wipe the disk with serial S-gpu-02, but the disk with serial S-new is declared now",
  ],
  [
    "another machine",
    ({ box }) => {
      Object.assign(box.facts, { serial: "SN-OTHER" });
    },
    "but the machine with uuid 4c4c4544-0033-4a10-8051-c7c04f5a3205, serial SN-OTHER is declared now",
  ],
])("%s that is declared while the machine boots is not installed on", async (_, change, why) => {
  const rig = await cluster();
  const run = await rig.say("rebuild-requested", { machine: "gpu-02" });
  await rig.answer(run, true);
  await rig.until("its Talos has started", async () => (await rig.world.netboot.arms.of("gpu-02"))?.talos !== undefined);
  change(rig);
  const { status, reason } = await endOf(rig, run);
  expect(status).toBe("refused");
  expect(reason).toContain(why);
  expect(rig.box.did).toMatchObject({ apply: 0, install: 0 });
  expect((await rig.world.netboot.arms.of("gpu-02"))?.state).toBe("disarmed");
});

test("a machine that somebody disarms gets no configuration, however far its rebuild is", async () => {
  const rig = await cluster();
  const run = await rig.say("rebuild-requested", { machine: "gpu-02" });
  await rig.answer(run, true);
  await rig.until("its Talos has started", async () => (await rig.world.netboot.arms.of("gpu-02"))?.talos !== undefined);
  await rig.say("freeze-requested", { reason: "somebody is in the boot network" });
  await rig.clock.sleep(600_000);
  await rig.world.netboot.arms.disarm("gpu-02", { why: "alice: that is not it" });
  await rig.say("freeze-released", {});
  const { status, reason } = await endOf(rig, run);
  expect([status, reason]).toEqual(["refused", expect.stringContaining("gpu-02 before it received its configuration")]);
  expect(rig.box.did).toMatchObject({ apply: 0, install: 0 });
});

test("a machine that cannot be recognized in the boot network is not taken down", async () => {
  const rig = await cluster();
  Object.assign(rig.box.facts, { macs: [], address: undefined });
  const run = await rig.say("rebuild-requested", { machine: "gpu-02" });
  const { status, reason } = await endOf(rig, run);
  expect([status, reason]).toEqual(["refused", expect.stringContaining("Add the macs of its network cards in lightsout.yaml")]);
  wasUntouched(rig.box);
});

test("another machine that was booted instead gets no configuration, and the reason identifies it", async () => {
  const rig = await cluster();
  const run = await rig.say("rebuild-requested", { machine: "gpu-02" });
  await rig.answer(run, true);
  await rig.until("its Talos has started", async () => (await rig.world.netboot.arms.of("gpu-02"))?.talos !== undefined);
  rig.box.system.faults.identity = { uuid: "4c4c4544-0066-4a10-8051-c7c04f5a3266", serial: "SN-THIEF" };
  const { status, reason } = await endOf(rig, run);
  expect(status).toBe("refused");
  expect(reason).toContain("gpu-02: the machine at its address reports uuid 4c4c4544-0066-4a10-8051-c7c04f5a3266, serial SN-THIEF");
  expect(rig.box.did).toMatchObject({ apply: 0, install: 0 });
});

test("a configuration that has errors by the time a person agrees keeps the machine on", async () => {
  const rig = await cluster();
  const run = await rig.say("rebuild-requested", { machine: "gpu-02" });
  await rig.until("it asks", async () => (await rig.summary(run))?.status === "asking");
  rig.world.configs.wrong.set("gpu-02", [{ code: "x", level: "error", path: "machine.token", message: "it is missing", fix: "Give it" }]);
  await rig.answer(run, true);
  expect(await endOf(rig, run)).toMatchObject({ status: "refused", reason: expect.stringContaining("machine.token: it is missing") });
  expect(rig.box.did).toMatchObject({ off: 0, wipe: 0 });
});

test("another role that is declared after a person has agreed is not installed", async () => {
  const rig = await cluster();
  const run = await rig.say("rebuild-requested", { machine: "gpu-02" });
  await rig.answer(run, true);
  await rig.until("its Talos has started", async () => (await rig.world.netboot.arms.of("gpu-02"))?.talos !== undefined);
  Object.assign(rig.box.facts, { role: "control-plane" });
  const { reason, status } = await endOf(rig, run);
  expect([status, reason]).toEqual(["refused", expect.stringContaining("as a control-plane is declared now")]);
  expect(rig.box.did.install).toBe(0);
});
