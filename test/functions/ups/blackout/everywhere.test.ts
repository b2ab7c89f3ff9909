import { expect, test } from "vitest";
import { createMemoryStore, powerRecord } from "#events";
import { createIncidents } from "#events/state/incidents.ts";
import powerOn from "#functions/power/power-on.ts";
import nodeLost from "#functions/recovery/node-lost.ts";
import { blackoutRecord, isDownInBlackout } from "#functions/shared/records/blackout.ts";
import { crashEverywhere, createFakeWorld } from "#functions/testing/mod.ts";
import { machine, notTheSameLookAgain } from "../../everywhere.ts";
import { guardsOf } from "../../rig.ts";

const minutes = 60_000;
const stateOf = ({ node, volumes, writes }) => ({
  marks: [node.unschedulable, node.taintedAt !== undefined],
  volumes: volumes.length,
  sent: writes.map(({ verb }) => verb),
});

/** The machine has stayed off since a blackout. */
const afterBlackout = (prepare) => ({
  async store(clock) {
    const store = createMemoryStore({ clock });
    const since = clock.now() - 10 * minutes;
    await createIncidents(store).open(machine, "seen to go", clock.now());
    await blackoutRecord.change(store, () => ({ since, confirmed: { startedAt: since, bootMs: 5 * minutes } }));
    await powerRecord.put(store, machine, { machine, state: "off", since: new Date(since).toISOString() }, 0);
    return store;
  },
  world(clock, store) {
    const world = createFakeWorld(clock, { machines: ["gpu-01", machine], patience: "60s" });
    world.ports.history.isInBlackout = (name) => isDownInBlackout(store, name, clock.now());
    const box = Object.assign(world.machine(machine), { pods: [{ name: "db-0", owner: "StatefulSet/db" }], volumes: ["pvc-1"] });
    box.press("off");
    void prepare(box, clock);
    return world;
  },
  ports: ({ ports }) => ports,
  guards: guardsOf,
  data: { machine },
});

test("node-lost after a blackout, worker killed at every point: it frees the volume, and never powers the machine on", async () => {
  const scenario = afterBlackout(async (box, clock) => {
    await clock.sleep(6 * minutes);
    box.whileOff = stateOf(box);
    box.press("on");
  });
  const check = ({ journal, status, world }) => {
    const box = world.machine(machine);
    expect(box.whileOff).toEqual({ marks: [true, true], volumes: 0, sent: [] });
    expect([status, stateOf(box), world.violations()]).toEqual(["ok", { marks: [false, false], volumes: 0, sent: [] }, []]);
    expect(journal.map(({ is }) => is)).not.toContain("asked");
  };
  expect((await crashEverywhere(nodeLost, scenario, check, { at: notTheSameLookAgain(1) })).length).toBeGreaterThan(20);
});

test("power-on of a cold start, worker killed at every point: it ends instead of keeping a machine that stays off", async () => {
  const ofColdStart = { ...powerOn, handler: (run) => powerOn.handler({ ...run, event: { ...run.event, lschain: "cold-start" } }) };
  const scenario = afterBlackout((box) => Object.assign(box.bmc, { ignores: Number.POSITIVE_INFINITY }));
  const check = ({ reason, status, world }) => {
    expect([status, reason]).toEqual(["refused", expect.stringContaining("did not power on")]);
    expect(world.machine(machine).writes.length).toBeLessThanOrEqual(2);
  };
  expect((await crashEverywhere(ofColdStart, scenario, check, { at: notTheSameLookAgain(1) })).length).toBeGreaterThan(10);
});
