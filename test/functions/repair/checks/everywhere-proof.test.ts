import { expect, test } from "vitest";
import check from "#functions/repair/check.ts";
import { crashEverywhere, createFakeWorld, type FakeWorld, type Point } from "#functions/testing/mod.ts";
import configApply from "#functions/upgrade/config-apply.ts";
import upgrade from "#functions/upgrade/upgrade.ts";
import { devices, machine, notTheSameLookAgain } from "../../everywhere.ts";
import { guardsOf } from "../../rig.ts";
import { load } from "./checks.ts";

function everywhere(spec: typeof check, data: object, prepare: (world: FakeWorld) => unknown, at: (point: Point) => boolean) {
  const scene = {
    world(clock: Parameters<typeof createFakeWorld>[0]) {
      const box = { name: machine, repair: "power-cycle", checks: spec === check ? [load] : [] } as const;
      const world = createFakeWorld(clock, { machines: [box], patience: "60s" });
      world.api.drainMs = 2000;
      prepare(world);
      return world;
    },
    ports: (world: FakeWorld) => ({ ...world.ports }),
    guards: guardsOf,
    data: Object.assign(data, { machine }),
  };
  return crashEverywhere<FakeWorld>(spec, scene, () => undefined, { how: "crash", at });
}

test("a check's Job is created once and removed, wherever its worker is killed", async () => {
  const histories = await everywhere(check, {}, () => undefined, notTheSameLookAgain(2));
  expect(histories.filter(({ hit }) => hit?.label.includes("startJob")).length).toBeGreaterThan(1);
  for (const { hit, status, world } of histories) {
    expect(status, hit?.label).toBe("ok");
    expect(world.api.checks?.jobs, hit?.label).toMatchObject([{ wasCordoned: true, isRemoved: true }]);
    expect(world.machine(machine).node.unschedulable, hit?.label).toBe(false);
  }
});

test.each([
  ["upgrade", "honest"],
  ["upgrade", "answer-losing"],
  ["config-apply", "honest"],
] as const)("a reboot of %s that hangs is cut once through an %s BMC, wherever the worker is killed", async (id, device) => {
  const change = { reboot: true, digest: "" };
  const hang = (world: FakeWorld) => {
    if (id === "config-apply") world.configs.patches.set(machine, ["files: motd"]);
    change.digest = [world.machine(machine).system.configuration, world.configs.text(machine)].map(world.configs.fingerprint).join("..");
    Object.assign(world.machine(machine).bmc, devices[device]);
    world.machine(machine).sickness.begin("hangs-at-shutdown");
  };
  // The points before the hang are those of any upgrade.
  const isNew = notTheSameLookAgain(2);
  let hasHung = false;
  const at = (point: Point) => {
    hasHung ||= point.label.includes("activity");
    return hasHung && isNew(point);
  };
  const histories = await (id === "upgrade"
    ? everywhere(upgrade, { version: "v1.13.10" }, hang, at)
    : everywhere(configApply, change, hang, at));
  expect(histories.length).toBeGreaterThan(20);
  for (const { hit, status, world } of histories) {
    const { system, writes } = world.machine(machine);
    const sent = writes.map(({ verb }) => verb);
    const isChanged = id === "upgrade" ? system.running?.version === "v1.13.10" : system.configuration?.includes("motd");
    expect([status, sent, isChanged], hit?.label).toEqual(["ok", ["force-off", "power-on"], true]);
    expect((writes[1]?.at ?? 0) - (writes[0]?.at ?? 0), hit?.label).toBeGreaterThanOrEqual(10_000);
    expect(world.violations(), hit?.label).toEqual([]);
  }
});
