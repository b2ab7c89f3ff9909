import { expect, test } from "vitest";
import { createRestrictions } from "#functions/shared/fleet/restrictions.ts";
import { crashEverywhere, createFakeWorld } from "#functions/testing/mod.ts";
import configApply from "#functions/upgrade/config-apply.ts";
import { agreeing, notTheSameLookAgain } from "../everywhere.ts";
import { guardsOf } from "../rig.ts";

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
])("$line on $talos, worker killed at every point: it ends up on the disk, with at most one reboot", async (story) => {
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
});

/** Kills the worker at every point of a change from the line `had` to the line `gets`. Each worker has its own memory. */
function crashChange({ gets, had = "", ...order }, check, faults = {}) {
  const data = { machine, digest: "", ...order };
  const scenario = {
    world(clock, store) {
      const world = worldWith(clock, gets, "v1.13.9");
      const { boot, system } = world.machine(machine);
      Object.assign(system.faults, faults);
      system.configuration += had;
      boot.start(0);
      data.digest = [system.configuration, world.configs.text(machine)].map(world.configs.fingerprint).join("..");
      return { world, store };
    },
    ports: ({ store, world }, clock) => ({
      ...world.ports,
      restrictions: createRestrictions({ store, inventory: world.ports.inventory, now: () => clock.now() }),
    }),
    guards: (runtime, { world }) => guardsOf(runtime, world),
    meanwhile: agreeing,
    actor: "alice",
    data,
  };
  const judge = ({ journal, world: { world } }) => {
    expect(world.violations()).toEqual([]);
    check(world.machine(machine), journal.at(-1));
  };
  return crashEverywhere(configApply, scenario, judge, { how: "crash", at: notTheSameLookAgain(1) });
}

test("a failing trial, worker killed at every point: it is sent once, and rolled back", async () => {
  await crashChange({ gets: "badKubeletFlag: max-pod", reboot: false }, (box, end) =>
    expect([end.code, box.did.apply, box.isReady()]).toEqual(["rolled-back", 1, true]),
  );
});

test.each([
  { had: "badFile: /etc/a\n", reboot: true, losesAnswers: false },
  { had: "badFile: /etc/a\n", reboot: true, losesAnswers: true },
  { had: "badKubeletFlag: max-pod\n", reboot: false, losesAnswers: true },
])("a correction, worker killed at every point: the machine serves, %o", async ({ had, losesAnswers, reboot }) => {
  const check = (box, end) =>
    expect([end.status, box.did.reboot, box.isReady(), box.node.unschedulable]).toEqual(["ok", Number(reboot), true, false]);
  await crashChange({ had, gets: "label: a", reboot, correction: true }, check, { losesAnswers });
});

test("a failed boot, worker killed at every point: the old configuration is restored, or the run says how", async () => {
  const histories = await crashChange({ gets: "badFile: /etc/a", reboot: true }, (box, { code, reason }) => {
    if (code === "rolled-back") expect([box.did.reboot, box.isReady(), box.node.unschedulable]).toEqual([2, true, false]);
    else expect([box.did.reboot, reason]).toEqual([1, expect.stringMatching(/no longer has the old.*lightsout config apply w-1/)]);
  });
  expect(histories[0].reason).toContain("is restored");
});
