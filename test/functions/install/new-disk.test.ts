import { expect, test } from "vitest";
import rebuild from "#functions/install/rebuild.ts";
import type { FakeMachine } from "#functions/testing/mod.ts";
import { cluster, controlPlanes, endOf, inService } from "../clusters.ts";
import { question } from "../reload.ts";
import { shows } from "../rig.ts";
import { losing, type Story, tellInstalled } from "./everywhere-install.ts";
import { bootWithNewDisk } from "./new-disk.ts";

const machine = "gpu-02";

async function askedToInstall() {
  const rig = await cluster({ worker: { withoutBmc: true, disposable: true } });
  bootWithNewDisk(rig.world, machine);
  await rig.pass(3);
  const run = await rig.say("rebuild-requested", { machine });
  expect(await question(rig, run)).toMatch(/Install Talos .* serial NEW\), empty\? If you have not replaced/);
  return { rig, run };
}

test("without a BMC, even a disposable machine is installed only after approval", async () => {
  const { rig, run } = await askedToInstall();
  await rig.answer(run, true);
  expect(await rig.ended(run)).toBe("ok");
  await inService(rig);
});

const changes: Record<string, (box: FakeMachine, talos) => unknown> = {
  "does not belong to Talos": (box) => box.system.disks[0].found.push("bluestore"),
  "must be empty|with an empty disk": (box) => Object.assign(box.system.disks[0], { volumes: ["EPHEMERAL"] }),
  "Talos is installed on /dev/sda": (box) =>
    box.system.disks.push({ device: "/dev/sda", serial: "OLD", size: 1e11, found: [], system: true }),
  "serial OTHER": (_, talos) => Object.assign(talos.maintenance, { system: async () => ({ serial: "OTHER" }) }),
};

test.for(Object.keys(changes).flatMap((reason) => ["before", "after"].map((when) => [when, reason])))(
  "a change %s the approval refuses the installation: %s",
  async ([when, reason]) => {
    const { rig, run } = await askedToInstall();
    if (when === "after") {
      await rig.say("freeze-requested", { reason: "a pause" });
      await rig.answer(run, true);
      await shows(rig, run, "frozen");
    }
    changes[reason](rig.box, rig.world.ports.talos.of(machine));
    await (when === "after" ? rig.say("freeze-released", {}) : rig.answer(run, true));
    expect((await endOf(rig, run)).reason).toMatch(new RegExp(reason));
    expect(rig.box.did).toMatchObject({ apply: 0, install: 0 });
  },
);

const story: Story = {
  spec: rebuild,
  data: { machine: "cp-02" },
  machines: controlPlanes.map((one) => ({ ...one, withoutBmc: true })),
  machine: "cp-02",
  prepare(world) {
    const { host } = world.machine("cp-02");
    const { bootMs } = host;
    // The run starts at once, so the stick must boot at once.
    host.bootMs = 0;
    bootWithNewDisk(world, "cp-02");
    expect(world.machine("cp-02").answers()).toBe("maintenance");
    host.bootMs = bootMs;
  },
  always: (world, where) => expect(world.machine("cp-02").did, where).toMatchObject({ apply: 1, install: 1, wipe: 0 }),
  good: (world, where) =>
    expect(
      world.etcd.members.filter(({ learner, lost }) => !learner && !lost),
      where,
    ).toHaveLength(3),
};
tellInstalled(story, "a control plane with a new boot disk, answers lost", "crash", losing);
