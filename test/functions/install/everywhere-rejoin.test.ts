import { expect } from "vitest";
import etcdBootstrap from "#functions/install/etcd-bootstrap.ts";
import etcdRestore from "#functions/install/etcd-restore.ts";
import machineReboot from "#functions/power/machine-reboot.ts";
import { joinTimeoutEvent } from "#functions/testing/deadlines.ts";
import { controlPlane, losing, type Story, tellInstalled } from "./everywhere-install.ts";

/** cp-02 has given up joining etcd, and only Lightsout reboots it. */
const late: Story = {
  spec: etcdRestore,
  others: [etcdBootstrap, machineReboot],
  data: { machine: "cp-01", snapshot: "old.db" },
  machines: [controlPlane("cp-01"), controlPlane("cp-02")],
  machine: "cp-02",
  long: true,
  prepare(world) {
    world.etcd.members = [];
    world.machine("cp-02").system.etcdFailure = joinTimeoutEvent;
    void world.snapshots.store("old.db", ReadableStream.from([Buffer.from("etcd of revision 7\nwhole")]));
  },
  always(world, where) {
    expect(world.machine("cp-01").did, where).toMatchObject({ reboot: 0, off: 0 });
    expect(world.machine("cp-02").did.off, where).toBe(0);
    expect(world.machine("cp-02").did.reboot, where).toBeLessThanOrEqual(1);
  },
  good(world, where) {
    const { did, node } = world.machine("cp-02");
    expect([did.reboot, node.unschedulable], where).toEqual([1, false]);
    expect(
      world.etcd.members.filter(({ learner }) => !learner),
      where,
    ).toHaveLength(2);
  },
};
tellInstalled(late, "a control plane needs a reboot to join, answers lost", "crash", losing);
