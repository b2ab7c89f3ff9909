import { expect, test } from "vitest";
import rebuild from "#functions/install/rebuild.ts";
import powerCycle from "#functions/power/power-cycle.ts";
import upgrade from "#functions/upgrade/upgrade.ts";
import { question } from "../reload.ts";
import { type Rig, startRig } from "../rig.ts";

/** Ceph under Rook: a drain stops the OSD and mon pods of a machine, and Ceph is HEALTH_WARN until they run there again. */
function rook(rig: Rig, names: readonly string[]) {
  Object.assign(rig.world.storage, {
    async health() {
      const boxes = names.map((name) => rig.world.machine(name));
      const down = boxes.filter((box) => !box.up() || (box.node.unschedulable && box.did.drain > 0)).map(({ name }) => name);
      return down.length === 0
        ? { healthy: true, why: "Ceph is HEALTH_OK" }
        : { healthy: false, why: `Ceph reads HEALTH_WARN (OSD_DOWN, ${down})` };
    },
  });
}

test.each([
  ["upgrade-requested", { version: "v1.14.0" }],
  ["rebuild-requested", {}],
  ["power-cycle", {}],
])("%s does not wait for the storage pods that its own drain has stopped", async (type, data) => {
  const names = ["ssd-01", "ssd-02", "ssd-03"];
  const rig = await startRig({ machines: [...names, "gpu-01"], functions: [upgrade, rebuild, powerCycle] });
  rook(rig, names);
  const run = await rig.say(type, { machine: "ssd-01", ...data });
  if (type === "rebuild-requested") await rig.answer(run, true);
  await rig.clock.sleep(86_400_000);
  const now = await rig.summary(run);
  expect([now?.status, now?.reason]).toEqual(["finished", "ok"]);
});

/** The machine hangs, and its Node says since when. */
function lose({ clock, world }: Rig, name: string): void {
  world.machine(name).hang();
  const readySince = new Date(clock.now()).toISOString();
  const { nodes } = world.ports.cluster;
  Object.assign(world.ports.cluster, {
    nodes: async () => (await nodes()).map((one) => (one.name === name ? { ...one, readySince } : one)),
  });
}

/** The upgrade of `ssd-01` asks about a pod that its drain could not move. `gpu-01` has been away for an hour. */
async function askedAboutPod() {
  const names = ["ssd-01", "ssd-02", "ssd-03"];
  const rig = await startRig({ machines: [...names, "gpu-01"], functions: [upgrade] });
  rook(rig, names);
  lose(rig, "gpu-01");
  await rig.clock.sleep(3_600_000);
  const box = rig.world.machine("ssd-01");
  box.pods = [{ name: "db-0", blockedBy: "db" }];
  const run = await rig.say("upgrade-requested", { machine: "ssd-01", version: "v1.14.0" });
  await question(rig, run);
  return { rig, box, run };
}

test("a machine that was away before the run began does not hold the run back", async () => {
  const { rig, run } = await askedAboutPod();
  await rig.answer(run, true);
  expect(await rig.ended(run)).toBe("ok");
});

test.each([
  [true, "ok"],
  [false, "denied"],
])("if another storage machine dies after the drain, a person decides whether the run goes on (%s)", async (yes, status) => {
  const { rig, box, run } = await askedAboutPod();
  lose(rig, "ssd-02");
  await rig.clock.sleep(3_600_000);
  await rig.answer(run, true);
  await rig.clock.sleep(600_000);
  expect(box.did).toMatchObject({ upgrade: 0, reboot: 0 });
  expect(await question(rig, run)).toContain("ssd-02 went down");
  await rig.answer(run, yes);
  expect([await rig.ended(run), box.node.unschedulable]).toEqual([status, false]);
});
