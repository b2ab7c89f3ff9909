import fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import type { NodeView } from "#adapters/cluster/port.ts";
import type { Inventory } from "#adapters/inventory/port.ts";
import { createMemoryStore, createStorms, type EventStore, powerKey, recordsIn, runController } from "#events";
import { followLosses } from "#functions/guards/suspect-workload.ts";
import { readLosses } from "#functions/operator/losses.ts";
import { readCutOff, readStorms } from "#functions/recovery/controllers/outage.ts";
import { stormsController } from "#functions/recovery/controllers/storms.ts";
import { fleet, stormsIn } from "#functions/shared/rules/storms.ts";
import { createFakeTime } from "#functions/testing/mod.ts";
import { rack, startRig } from "../rig.ts";

const limits = { share: 0.2, most: 10, windowMs: 600_000, cooldownMs: 600_000 };
const hold = { reason: "fans", by: "alice", since: "2026-01-01T00:00:00Z" };

/** Machines `m0`, `m1`, … with 20 in each rack and on each switch, over a store that counts the records that are read. */
async function hall(size: number, isLost: (index: number) => boolean) {
  const clock = createFakeTime({ turns: 0 }).clock();
  const real = createMemoryStore({ clock });
  const read = { records: 0, lists: 0 };
  const kv: EventStore["kv"] = {
    ...real.kv,
    get: (bucket, key) => {
      read.records += 1;
      return real.kv.get(bucket, key);
    },
    async list(bucket, after) {
      const entries = await real.kv.list(bucket, after);
      if (after) read.records += entries.length;
      else read.lists += 1;
      return entries;
    },
  };
  const store = { ...real, kv };
  const place = (index: number) => ({ name: `m${index}`, pool: "gpu", rack: `r${Math.floor(index / 20)}` });
  const machines = Array.from({ length: size }, (_, index) => ({ ...place(index), domains: [`switch:${place(index).rack}`] }));
  const byName = new Map(machines.map((machine) => [machine.name, machine]));
  const inventory = { machines: () => machines, has: (name: string) => byName.has(name), machine: (name: string) => byName.get(name) };
  const nodes = machines.map(({ name }, index) => ({ machine: name, ready: isLost(index) ? "unknown" : "true" }) as NodeView);
  const sources = { ...recordsIn(store, clock, 0), clock, picture: {}, specs: [], store, inventory: inventory as unknown as Inventory };
  await sources.settings.migrateHolds();
  Object.assign(read, { records: 0, lists: 0 });
  return { nodes, read, sources };
}

test.each([
  ["two are lost, which is no storm", (index: number) => index % 5000 === 0, [], 50],
  ["five on one switch are lost", (index: number) => index < 5, ["switch:r0"], 100],
  ["2 % are lost", (index: number) => index % 50 === 0, [fleet], 1100],
])("of 10,000 machines, the storm guard reads few when %s", async (_, isLost, groups, most) => {
  const { nodes, read, sources } = await hall(10_000, isLost);
  expect(await readStorms(nodes, sources, limits)).toEqual(groups);
  expect(read.lists).toBe(0);
  expect(read.records).toBeLessThan(most);
});

test("the storm guard judges as if it had read every machine", async () => {
  const kind = fc.constantFrom("on", "on", "on", "on", "on", "on", "held", "off", "quarantined");
  const fleets = fc.record({
    kinds: fc.array(kind, { minLength: 60, maxLength: 60 }),
    lost: fc.uniqueArray(fc.nat(59), { maxLength: 12, size: "max" }),
    heldRack: fc.nat(5),
  });
  const judge = fc.asyncProperty(fleets, async ({ heldRack, kinds, lost }) => {
    const { nodes, sources } = await hall(60, (index) => lost.includes(index));
    const { clock, ledger, settings } = sources;
    await settings.setHold({ scope: "rack", name: `r${heldRack}`, ...hold });
    const quarantine = { reason: "failed", run: "run", since: new Date(clock.now()).toISOString() };
    for (const [index, is] of kinds.entries()) {
      if (is === "held") await settings.setHold({ scope: "machine", name: `m${index}`, ...hold });
      else if (is !== "on") await ledger.change(`m${index}`, (entry) => ({ ...entry, ...(is === "off" ? { want: is } : { quarantine }) }));
    }
    const everything = { ...sources, settings: { ...settings, holds: (now: number) => settings.holds(now) } };
    const whole = stormsIn(await readCutOff(nodes, everything, limits), limits);
    const found = await readStorms(nodes, sources, limits);
    // A storm of the fleet holds every machine back.
    if (whole.includes(fleet)) expect(found).toContain(fleet);
    else expect(found).toEqual(whole);
  });
  await fc.assert(judge, { numRuns: 100 });
});

test("the repeat guard reads only the newest incidents again, and returns those of the last day", async () => {
  const { read, sources } = await hall(1000, () => false);
  const { incidents, store } = sources;
  for (let index = 100; index < 400; index += 1) await incidents.open(`m${index}`, "long ago", 0);
  await incidents.open("m7", "today", 2000);
  const losses = followLosses(store, () => 86_401_000);
  await losses();
  await incidents.open("m5", "just now", 3000);
  read.records = 0;
  expect([(await losses()).map(({ machine }) => machine), read]).toEqual([["m5", "m7"], { records: 2, lists: 1 }]);
});

test("the storm guard reads the power of a lost machine once, and counts one that Wake-on-LAN only finds silent", async () => {
  const { nodes, read, sources } = await hall(2, () => true);
  const reads = async (m1: object) => {
    Object.assign(sources.inventory.machine("m1"), m1);
    read.records = 0;
    return [(await readCutOff(nodes, sources, limits)).lost.map(({ name }) => name), read.records];
  };
  for (const machine of ["m0", "m1"]) await sources.store.kv.put("seen", powerKey(machine), { machine, state: "off", unproven: true }, 0);
  const [lost, records] = await reads({});
  // The ledger and the incident date the failure of a machine that counts. Only one that reads Off has its attestation read.
  expect([lost, await reads({ bmc: { kind: "wol", can: ["on"] } })]).toEqual([[], [["m1"], records + 2 - 1]]);
});

test("recoveries that wait in a storm do not read each other's entries in the index of runs", async () => {
  const machines = Array.from({ length: 40 }, (_, index) => `m${index}`);
  const { clock, runtime, worker, world } = await startRig({ machines, watch: true });
  await clock.sleep(60_000);
  for (const name of machines.slice(0, 30)) world.machine(name).isolate();
  await clock.sleep(120_000);
  expect(await worker.runs.open()).toHaveLength(30);
  const { kv } = runtime.store;
  const { list } = kv;
  let read = 0;
  kv.list = async (bucket, after) => {
    const entries = await list(bucket, after);
    if (bucket === "runs") read += entries.length;
    return entries;
  };
  // Each run asks the guards about 20 times. If it read the others' entries each time, that would be 30 × 600.
  await clock.sleep(180_000);
  expect(read).toBeLessThan(30 * 150);
});

/** A rack of which three machines are cut off, which is a storm. */
async function partitioned(watch: boolean) {
  const rig = await startRig({ machines: rack, watch });
  await rig.clock.sleep(120_000);
  for (const name of rack.slice(0, 3)) rig.world.machine(name).isolate();
  await rig.clock.sleep(120_000);
  return rig;
}

test("a storm does not end because the fleet picture lags", async () => {
  const { clock, ports, runtime } = await partitioned(false);
  const storms = createStorms(runtime.store);
  const storm = { group: fleet, since: "2026-01-01T00:03:00.000Z" };
  await storms.change(() => [storm]);
  const before = createMemoryStore({ clock });
  await recordsIn(before, clock, 0).settings.setHold({ scope: "pool", name: "workers", ...hold });
  const picture = { ...runtime.picture, read: async () => before };
  const { cluster, inventory } = ports;
  onTestFinished(runController(runtime, stormsController({ cluster, runtime: { ...runtime, picture }, inventory, limits })));
  await clock.sleep(1000);
  expect(await storms.all()).toEqual([storm]);
});

test("the list of lost machines does not ask the cluster while its Nodes are watched", async () => {
  const { ports, runtime, worker } = await partitioned(true);
  const cluster = { ...ports.cluster, nodes: () => Promise.reject(new Error("the cluster was asked")) };
  const read = (more: object) => readLosses({ limits, runtime, runs: worker.runs, ports: { ...ports, cluster: { ...cluster, ...more } } });
  const { lost, of, storms } = await read({});
  expect([lost.map(({ machine }) => machine), of, storms]).toEqual([rack.slice(0, 3), 10, [fleet]]);
  expect(lost[0]?.state).toContain("Check the network");
  await expect(read({ seen: () => ({ reachable: false, nodes: [], changed: [] }) })).rejects.toThrow("the cluster was asked");
});
