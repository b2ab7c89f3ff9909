import { expect, test } from "vitest";
import configApply from "#functions/config-apply.ts";
import { crashEverywhere, createFakeWorld } from "#functions/testing/mod.ts";
import { notTheSameLookAgain } from "./everywhere.ts";
import { guardsOf } from "./rig.ts";

const machine = "w-1";

function worldWith(clock, line: string, talos: string) {
  const world = createFakeWorld(clock, { machines: [{ name: machine, talos }, "w-2"] });
  world.configs.patches.set(machine, [line]);
  return world;
}

test.each([
  { line: "sysctl: 1", talos: "v1.13.9", reboot: false, applies: 2 },
  // This version does not show its disk, so a write whose answer is lost is sent again.
  { line: "sysctl: 1", talos: "v1.9.6", reboot: false, applies: 3 },
  { line: "files: motd", talos: "v1.13.9", reboot: true, applies: 1 },
])(
  "$line on $talos, worker killed at every point: it ends up on the disk, with at most one reboot",
  { timeout: 120_000 },
  async (story) => {
    const { applies, line, reboot, talos } = story;
    const data = { machine, reboot, digest: "" };
    const histories = await crashEverywhere(
      configApply,
      {
        world(clock) {
          const world = worldWith(clock, line, talos);
          const texts = [world.machine(machine).system.configuration, world.configs.text(machine)];
          data.digest = texts.map(world.configs.fingerprint).join("..");
          return world;
        },
        ports: (world) => ({ ...world.ports }),
        guards: guardsOf,
        data,
      },
      ({ hit, reason, status, world }) => {
        const { did, node, system } = world.machine(machine);
        const where = `${hit?.label}: ${reason}`;
        expect([status, system.configuration, system.staged], where).toEqual(["ok", world.configs.text(machine), undefined]);
        expect([did.reboot, node.unschedulable, world.violations()], where).toEqual([Number(reboot), false, []]);
        expect(did.apply, where).toBeLessThanOrEqual(applies);
      },
      { how: "crash", at: notTheSameLookAgain(1) },
    );
    expect(histories.length).toBeGreaterThan(20);
  },
);
