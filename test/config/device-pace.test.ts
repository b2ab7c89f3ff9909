import { expect, onTestFinished, test } from "vitest";
import { isDistrusted, minuteMs, powerReadSince, powerRecord } from "#events";
import { hindranceRecord } from "#functions/operator/readiness/records.ts";
import nodeLost from "#functions/recovery/node-lost.ts";
import { createFlashes } from "#functions/shared/records/firmware.ts";
import { installBeside } from "#functions/testing/system.ts";
import { only, startControllers } from "../functions/controllers.ts";
import { startRig } from "../functions/rig.ts";

const controllers = ["recovery", "late-leases", "proofs", "power", "activity", "talos"];
const name = "w1";

/** A site that has been quiet for a few minutes. It records when the devices of one machine are asked. */
async function startSite({ also = [], functions = [], ...options } = {}) {
  const rig = await startRig({ machines: [name, "w2"], functions, adapt: () => undefined });
  const { clock, ports, runtime, world } = rig;
  world.api.watchMs = 5000;
  const asked = [];
  for (const [port, methods] of [
    [ports.power, ["state", "identity", "activity"]],
    [ports.talos, ["presence", "bootId", "version"]],
  ]) {
    const { of } = port;
    port.of = (machine, ...rest) => {
      const device = of(machine, ...rest);
      const recorded = (method) => (signal) => {
        if (machine === name) asked.push({ method, at: clock.mono() });
        return device[method](signal);
      };
      return { ...device, ...Object.fromEntries(methods.map((method) => [method, recorded(method)])) };
    };
  }
  onTestFinished(await startControllers(rig, { adapt: only([...controllers, ...also]), ...options }));
  await clock.sleep(2 * minuteMs);
  const timesOf = (...methods) => asked.flatMap(({ at, method }) => (methods.includes(method) ? at : []));
  return {
    ...rig,
    box: world.machine(name),
    timesOf,
    seen: () => powerRecord.get(runtime.store, name),
    published: async () => (await runtime.store.log.read("events", ">")).map(({ data }) => data.type),
    async record(minutes) {
      asked.length = 0;
      await clock.sleep(minutes * minuteMs);
    },
    async untilRead() {
      asked.length = 0;
      await rig.until("the BMC is read", () => timesOf("state").length > 0);
    },
    async secondsUntil(met) {
      const from = clock.mono();
      await rig.until("it is noticed", met);
      return (clock.mono() - from) / 1000;
    },
  };
}

const gapsOf = (times) => times.slice(1).map((at, index) => (at - times[index]) / 1000);

test("a serving machine gets few logins and handshakes, and its power state still counts as current", async () => {
  const { clock, record, runtime, timesOf } = await startSite();
  await clock.sleep(5 * minuteMs);
  await record(60);
  // An IPMI session is reused for 10 seconds.
  const logins = 1 + gapsOf(timesOf("state", "identity", "activity")).filter((gap) => gap > 10).length;
  expect(logins).toBeLessThanOrEqual(19);
  expect(Math.max(...gapsOf(timesOf("state")))).toBeLessThanOrEqual(270);
  expect(Math.max(...gapsOf(timesOf("identity")))).toBeLessThanOrEqual(666);
  expect(Math.max(...gapsOf(timesOf("activity")))).toBeLessThanOrEqual(570);
  expect(timesOf("presence").length).toBeOneOf([3, 4]);
  expect(timesOf("version")).toHaveLength(timesOf("presence").length);
  expect(Math.max(...gapsOf(timesOf("bootId")))).toBeLessThanOrEqual(33);
  expect(clock.now() - Date.parse(await powerReadSince(runtime.store))).toBeLessThanOrEqual(66_000);
});

test.for([1, 25, 45, 50, 55, 110])("a machine that loses power %i s after a reading is found off within one round", async (seconds) => {
  const { box, clock, published, secondsUntil, untilRead } = await startSite();
  await untilRead();
  await clock.sleep(seconds * 1000);
  box.press("off", 0);
  expect(await secondsUntil(async () => (await published()).includes("machine-found-off"))).toBeLessThanOrEqual(67);
});

test("a BMC that dies just after a reading is found within five minutes, and its return within one round", async () => {
  const { box, secondsUntil, seen, untilRead } = await startSite();
  await untilRead();
  box.bmc.silent = true;
  expect(await secondsUntil(async () => (await seen()).silent)).toBeLessThanOrEqual(300);
  box.bmc.silent = false;
  expect(await secondsUntil(async () => !(await seen()).silent)).toBeLessThanOrEqual(67);
});

test("a false Off that begins just after a reading is disproved within five minutes", async () => {
  const { box, secondsUntil, seen, untilRead } = await startSite();
  await untilRead();
  box.bmc.reads = { state: "off", raw: "Off" };
  expect(await secondsUntil(async () => isDistrusted(await seen()))).toBeLessThanOrEqual(300);
});

test("a BMC that would hinder a recovery is found within ten minutes", async () => {
  const { box, record, runtime, secondsUntil, timesOf, until } = await startSite();
  await record(0);
  await until("its activity is read at a login for its power", () => timesOf("activity").length > 1);
  box.bmc.activity = { ...box.bmc.activity, busy: "a backup is running" };
  expect(await secondsUntil(() => hindranceRecord.get(runtime.store, name))).toBeLessThanOrEqual(570);
});

const everyRound = [
  ["a lost machine", ({ box }) => box.isolate()],
  ["a machine that a run holds", ({ runtime }) => runtime.claims.take(name, { run: "r", function: "drill", subject: "drill.r" })],
  ["a cordoned machine", ({ box }) => Object.assign(box.node, { unschedulable: true })],
  ["a machine in a flash", ({ clock, runtime }) => createFlashes(runtime.store, clock.now).start(name, { name: "bios", run: "r" })],
  ["a machine that is meant to be off", ({ runtime }) => runtime.ledger.change(name, (now) => ({ ...now, want: "off" }))],
  ["a site whose API is down", ({ world }) => Object.assign(world.api, { reachable: false })],
  ["a site whose leases all stand still", ({ world }) => world.machines().map(({ host }) => Object.assign(host, { leaseStuck: true }))],
  ["a site without a cluster", () => undefined, { watchesCluster: false }],
];

test.for(everyRound)("%s has its BMC and its certificate checked in every round", async ([, begin, options]) => {
  const site = await startSite(options);
  await begin(site);
  await site.clock.sleep(30_000);
  await site.record(6);
  expect(site.timesOf("state").length).toBeGreaterThanOrEqual(5);
  expect(site.timesOf("presence").length).toBeGreaterThanOrEqual(10);
});

test("a sleeping machine has its BMC read in every round", async () => {
  const { box, record, runtime, timesOf } = await startSite();
  await runtime.ledger.change(name, (now) => ({ ...now, want: "off", asleep: true }));
  box.press("off", 0);
  await record(7);
  expect(timesOf("state").length).toBeGreaterThanOrEqual(6);
});

test("with a power cap, a serving machine has its BMC read in every round", async () => {
  const { record, timesOf } = await startSite({ config: { watts: { limit: 5000 } } });
  await record(6);
  expect(timesOf("state").length).toBeGreaterThanOrEqual(5);
});

test("a machine that a run has switched is read in the next round, although its lease is fresh", async () => {
  const { clock, record, runtime, timesOf, untilRead } = await startSite();
  await untilRead();
  await runtime.ledger.change(name, (now) => ({ ...now, switched: { to: "unknown", at: new Date(clock.now()).toISOString() } }));
  await record(1.1);
  expect(timesOf("state")).toHaveLength(1);
});

test("somebody's upgrade of a serving machine that rolls back is published with its boot", async () => {
  const { box, clock, published } = await startSite();
  box.system.running = { version: "v1.12.11", schematic: undefined };
  box.system.slots.a = box.system.running;
  await clock.sleep(16 * minuteMs);
  installBeside(box.system, { version: "v1.13.9", schematic: undefined });
  box.system.faults.badVersions.set("v1.13.9", "crashes");
  await clock.sleep(minuteMs);
  box.press("off");
  box.press("on", 5000);
  await clock.sleep(10 * minuteMs);
  expect(await published()).toEqual(expect.arrayContaining(["machine-booted", "upgrade-rolled-back"]));
});

test("a serving machine with another cluster's certificate gets a handshake in the next round", async () => {
  const { box, record, timesOf } = await startSite();
  box.system.faults.foreign = true;
  await record(0.55);
  expect(timesOf("presence")).not.toEqual([]);
});

test("the readiness survey of a small site lists a machine's pods only every eight minutes", async () => {
  const { clock, ports } = await startSite({ also: ["readiness"], functions: [nodeLost] });
  const { pods } = ports.cluster;
  const times = [];
  ports.cluster.pods = (machine, ...rest) => {
    if (machine === name) times.push(clock.mono());
    return pods(machine, ...rest);
  };
  await clock.sleep(24 * minuteMs);
  expect(times).toHaveLength(3);
});
