import { expect } from "vitest";
import remove from "#functions/install/remove.ts";
import type { FakeWorld } from "#functions/testing/mod.ts";
import { controlPlanes } from "../../clusters.ts";
import { losing, type Story, tellInstalled } from "../everywhere-install.ts";

const removal = (machine: string, wipe: boolean, more: Partial<Story> = {}): Story => ({
  spec: remove,
  data: { machine, wipe },
  machines: [...controlPlanes, { name: "gpu-02" }],
  machine,
  long: true,
  always(world, where) {
    const { did, node, power, writes } = world.machine(machine);
    const cuts = writes.filter(({ verb }) => verb === "force-off" || verb === "power-off").length;
    expect(cuts + did.shutdown + did.reset, where).toBeLessThanOrEqual(1);
    expect(node.deletions, where).toBeLessThanOrEqual(power() === "off" ? 1 : 0);
    expect(
      world.machines().reduce((sum, one) => sum + one.did.etcdRemove, 0),
      where,
    ).toBeLessThanOrEqual(1);
    expect([did.on, world.etcd.quorate()], where).toEqual([0, true]);
  },
  good(world, where) {
    const { did, node } = world.machine(machine);
    expect([node.exists, did.wipe, world.etcd.of(machine)], where).toEqual([false, Number(wipe), undefined]);
  },
  ...more,
});

function hungLongAgo(world: FakeWorld): void {
  const box = world.machine("cp-02");
  box.hang();
  box.lastReport = () => -60_000;
}

tellInstalled(removal("gpu-02", false), "a worker", "stop");
tellInstalled(removal("cp-01", true), "a control plane that is wiped, answers lost", "crash", losing);
tellInstalled(removal("cp-02", false, { prepare: hungLongAgo }), "a dead control plane, answers lost", "crash", losing);
