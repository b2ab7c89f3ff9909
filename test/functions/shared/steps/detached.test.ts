import { expect, test } from "vitest";
import drill from "#functions/power/drill.ts";
import powerCycle from "#functions/power/power-cycle.ts";
import powerOff from "#functions/power/power-off.ts";
import { stillAttached } from "#functions/shared/steps/detached.ts";
import { agreeing, machine, tellEverywhere } from "../../everywhere.ts";
import { question, questions } from "../../reload.ts";
import { startRig } from "../../rig.ts";

async function attached() {
  const rig = await startRig({ machines: ["gpu-01", machine], functions: [powerOff, powerCycle, drill] });
  const { storage } = rig.world;
  storage.hasGates = true;
  storage.sessions.set(machine, "an iSCSI session");
  return { rig, storage, box: rig.world.machine(machine) };
}

test.each([powerOff, powerCycle, drill])("$id waits until the session has ended", async (spec) => {
  const { rig, storage, box } = await attached();
  const run = await rig.say(spec.on.type, { machine });
  if (spec === drill) await rig.answer(run, true);
  await rig.clock.sleep(240_000);
  expect([box.did.drain, box.writes.filter(({ verb }) => verb !== "cordon")]).toEqual([1, []]);
  storage.sessions.clear();
  expect(await rig.ended(run)).toBe("ok");
});

test("a gate that cannot be read leads to a question, and after a no the machine serves again", async () => {
  const { rig, storage, box } = await attached();
  storage.sessions.clear();
  storage.unreadable = true;
  const run = await rig.say(powerOff.on.type, { machine });
  expect(await question(rig, run)).toContain("cannot be read");
  await rig.answer(run, false);
  expect([await rig.ended(run), box.up(), box.node.unschedulable]).toEqual(["denied", true, false]);
});

test("a yes covers only the sessions that were shown", async () => {
  const { rig, storage } = await attached();
  const run = await rig.say(powerOff.on.type, { machine });
  await question(rig, run);
  storage.sessions.set(machine, "another");
  await rig.answer(run, true);
  await rig.clock.sleep(60_000);
  await rig.answer(run, true);
  expect(await rig.ended(run)).toBe("ok");
  expect(await questions(rig, run)).toEqual(
    ["an iSCSI session", "another"].map((what) => `gpu-02 still holds ${what}. Shut it down anyway?`),
  );
});

test("--hard does not wait, nor does a machine that is off", async () => {
  const { rig } = await attached();
  for (const hard of [true, false]) expect(await rig.ended(await rig.say(powerOff.on.type, { machine, hard }))).toBe("ok");
});

test("one look names volumes and sessions", async () => {
  const { rig, box } = await attached();
  box.volumes = ["pv-db"];
  expect(await stillAttached(machine, rig.world.ports, new AbortController().signal)).toBe(
    "gpu-02 still holds the volume pv-db, an iSCSI session",
  );
});

tellEverywhere(
  {
    ...{ spec: powerOff, where: "with a session that stays", data: { machine }, meanwhile: agreeing, ends: "off", looks: 1, off: 1, on: 0 },
    prepare({ storage }) {
      storage.hasGates = true;
      storage.sessions.set(machine, "an iSCSI session");
    },
  },
  [["honest", "crash"]],
);
