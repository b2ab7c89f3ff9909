import type { FakeWorld } from "#functions/testing/mod.ts";

/** Unplugs the machine, fits and declares an empty boot disk, and starts Talos from a USB stick. */
export function bootWithNewDisk(world: FakeWorld, name: string): void {
  const box = world.machine(name);
  box.press("off");
  box.system.disks[0] = { device: "/dev/nvme0n1", serial: "NEW", size: 96e10, found: [], system: false };
  Object.assign(box.system, { slots: { a: undefined, b: undefined }, configuration: undefined, unbootable: false });
  const member = world.etcd.of(name);
  if (member) member.lost = true;
  world.configs.declare(name, { disk: { serial: "NEW" } });
  box.override = { target: "cd", once: true, uri: "stick" };
  box.press("on");
}
