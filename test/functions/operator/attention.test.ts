import { expect, onTestFinished, test } from "vitest";
import { powerController } from "#adapters/power/watcher.ts";
import { type AttentionEntry, createMemoryStore, createWorker, keepAttention, type NewEntry, runController } from "#events";
import { createFakeTime } from "#events/testing/mod.ts";
import { findInCluster } from "#functions/recovery/controllers/problems.ts";
import { lost, rack, startRig } from "../rig.ts";

const minutes = 60_000;
/** Machines with odd numbers are on one switch, the others on another. gpu-10 has no BMC. */
const placeOf = (machine: string) =>
  rack.includes(machine)
    ? { pool: "gpu", rack: "a", domains: [`switch:${Number(machine.slice(-1)) % 2}`], ...(machine === "gpu-10" ? {} : { bmc: {} }) }
    : undefined;

/** A site whose list is kept, and whose power and cluster are watched. */
async function watched(
  options: Partial<Parameters<typeof startRig>[0]> & { before?: (rig: Awaited<ReturnType<typeof startRig>>) => Promise<void> } = {},
) {
  const rig = await startRig({ machines: rack, ...options });
  await options.before?.(rig);
  const { runtime, world } = rig;
  const { find, saw } = findInCluster({ runtime, placeOf });
  const stops = [
    await world.ports.cluster.watch(saw),
    runController(runtime, powerController({ power: world.ports.power, machines: () => rack, runtime })),
    keepAttention({ runtime, placeOf, problems: { cluster: find }, own: () => [] }),
  ];
  onTestFinished(async () => {
    for (const stop of stops) await stop();
  });
  const ids = async () => (await runtime.attention.all()).map(({ id }) => id);
  const entry = async (id: string): Promise<AttentionEntry> => {
    await rig.until(`${id} is on the list`, async () => (await ids()).includes(id), 15 * minutes);
    return (await runtime.attention.all()).find((one) => one.id === id) as AttentionEntry;
  };
  const over = (id: string) => rig.until(`${id} is off the list`, async () => !(await ids()).includes(id), 5 * minutes);
  return Object.assign(rig, { entry, ids, over });
}

test("an entry that must last for a while is listed as soon as it has, also while nothing else changes", async () => {
  const { clock, runtime } = await startRig({ machines: rack });
  const late = async () => [{ id: "late", severity: "normal" as const, what: "It lasts", machines: [], commands: [], afterMs: 60_000 }];
  onTestFinished(keepAttention({ runtime, placeOf, sources: { late }, own: () => [] }));
  await clock.sleep(55_000);
  expect(await runtime.attention.all()).toEqual([]);
  await clock.sleep(10_000);
  expect(await runtime.attention.all()).toMatchObject([{ id: "late" }]);
});

test("a question is on the list with the commands that answer it, until it is answered", async () => {
  const rig = await watched();
  await rig.say("trust-changed", { scope: "machine", name: "gpu-02", trust: "ask" });
  const run = await lost(rig);
  const asked = await rig.entry(`question/${run}`);
  expect(asked).toMatchObject({
    severity: "urgent",
    run,
    machines: ["gpu-02"],
    commands: [`lightsout approve ${run}`, expect.anything(), expect.anything()],
  });
  await rig.answer(run, false);
  await rig.over(`question/${run}`);
});

test("a machine that was lost before Lightsout saw it healthy is on the list until it serves", async () => {
  const rig = await watched({
    async before({ clock, world }) {
      world.machine("gpu-02").hang();
      world.machine("gpu-03").press("off");
      await clock.sleep(2 * minutes);
    },
  });
  expect(await rig.entry("before/rack a")).toMatchObject({
    machines: ["gpu-02"],
    commands: ["lightsout recover gpu-02", "lightsout why gpu-02", "lightsout retire gpu-02"],
  });
  rig.world.machine("gpu-02").press("off");
  rig.world.machine("gpu-02").press("on", 1000);
  await rig.over("before/rack a");
});

test("a machine that was never seen healthy and only seems off has one entry, which does not claim that it is off", async () => {
  const rig = await watched({
    async before({ clock, world }) {
      world.machine("gpu-02").hang();
      world.machine("gpu-02").bmc.looseLed = true;
      await clock.sleep(2 * minutes);
    },
  });
  await rig.clock.sleep(10 * minutes);
  expect(await rig.runtime.attention.all()).toMatchObject([
    { severity: "urgent", what: expect.stringContaining("gpu-02 is unresponsive or off") },
  ]);
});

test("a machine that a cancelled recovery switched off is listed as switched off by Lightsout", async () => {
  const rig = await watched();
  const run = await lost(rig);
  await rig.until("it is off", () => rig.world.machine("gpu-02").did.off === 1);
  await rig.say("run-cancel-requested", { run });
  expect(await rig.entry("cut/rack a")).toMatchObject({
    what: "gpu-02 is off: a Lightsout run powered it off and then ended",
    commands: ["lightsout power on gpu-02", "lightsout power off gpu-02", `lightsout show ${run}`],
  });
  expect(await rig.ids()).not.toContain("off/rack a");
  // A person who orders the recovery anyway is asked once, and not about who switched the machine off.
  await rig.say("hold-released", { scope: "machine", name: "gpu-02" });
  await rig.until("another recovery asks", async () => (await rig.runsOf("gpu-02"))[1]?.status === "asking");
  const next = (await rig.runsOf("gpu-02"))[1] as { run: string; reason: string };
  expect(next.reason).toMatch(/powered it off for this incident at .*, and ended before powering it back on\. Power it on\?/);
  await rig.answer(next.run, true);
  expect(await rig.ended(next.run)).toBe("ok");
  expect(rig.world.machine("gpu-02").writes.map(({ verb }) => verb)).toEqual(["force-off", "power-on"]);
});

test("a Node that serves but is tainted out of service is on the list with the command that removes the taint", async () => {
  const rig = await watched();
  const { node } = rig.world.machine("gpu-02");
  node.taintedAt = rig.clock.mono();
  expect((await rig.entry("taint/rack a")).commands).toEqual([`kubectl taint node gpu-02 node.kubernetes.io/out-of-service-`]);
  node.taintedAt = undefined;
  await rig.over("taint/rack a");
});

test("runs that wait for a run that asks a person are listed with its question", async () => {
  const rig = await watched();
  await rig.say("trust-changed", { scope: "machine", name: "gpu-02", trust: "ask" });
  const recovery = await lost(rig);
  await rig.entry(`question/${recovery}`);
  const waiting = await rig.say("node-lost", { machine: "gpu-02" }, { origin: "external" });
  await rig.until("it waits", async () => (await rig.summary(waiting))?.status === "waiting");
  await rig.clock.sleep(3 * minutes);
  expect(await rig.entry(`question/${recovery}`)).toMatchObject({ why: "This blocks node-lost of gpu-02" });
  expect(await rig.ids()).toEqual([`question/${recovery}`]);
});

test("promise 20: all runs that wait because of a freeze are one entry, some minutes later, until the freeze is released", async () => {
  const rig = await watched();
  await rig.say("freeze-requested", { reason: "a leak" });
  for (const machine of ["gpu-01", "gpu-02", "gpu-03"]) await rig.say("power-cycle", { machine });
  await rig.clock.sleep(3 * minutes);
  expect(await rig.ids()).toEqual([]);
  const why = "This blocks power-cycle of gpu-01, power-cycle of gpu-02, power-cycle of gpu-03";
  expect(await rig.entry("freeze")).toMatchObject({ what: "alice has frozen everything: a leak", why, commands: ["lightsout unfreeze"] });
  await rig.say("freeze-released", {});
  await rig.over("freeze");
});

test("promise 20: runs that a guard holds back are one entry, unless the cause is already on the list", async () => {
  const rig = await watched();
  rig.stopFile = "./STOP";
  for (const machine of ["gpu-01", "gpu-02"]) await rig.say("power-cycle", { machine });
  const { machines, what } = await rig.entry("held/freeze");
  expect([machines, what]).toEqual([
    ["gpu-01", "gpu-02"],
    'power-cycle of gpu-01, power-cycle of gpu-02 are blocked by the guard "freeze": the STOP file ./STOP exists',
  ]);
  const own = { severity: "urgent", what: "the file STOP stops everything", machines: [], commands: ["rm ./STOP"] } as const;
  await rig.runtime.attention.raise({ id: "freeze/stop", ...own });
  await rig.over("held/freeze");
  expect(await rig.ids()).toEqual(["freeze/stop"]);
});

test("a machine whose Node was deleted is on the list until it has a Node again or is retired", async () => {
  const rig = await watched();
  await rig.clock.sleep(3 * minutes);
  const { node } = rig.world.machine("gpu-02");
  node.exists = false;
  expect(await rig.entry("node/rack a")).toMatchObject({
    what: "gpu-02 is no longer monitored: the Node was deleted from Kubernetes",
    commands: ["lightsout power cycle gpu-02", "lightsout why gpu-02", "lightsout retire gpu-02"],
  });
  node.exists = true;
  await rig.over("node/rack a");
  node.exists = false;
  await rig.entry("node/rack a");
  await rig.runtime.ledger.change("gpu-02", (now) => ({ ...now, want: "off" }));
  await rig.over("node/rack a");
});

test("a machine that is found off is on the list until it is on or is meant to be off", async () => {
  const rig = await watched();
  await rig.clock.sleep(3 * minutes);
  rig.world.machine("gpu-02").press("off");
  expect(await rig.entry("off/rack a")).toMatchObject({
    severity: "urgent",
    machines: ["gpu-02"],
    commands: ["lightsout power on gpu-02", "lightsout power off gpu-02"],
  });
  await rig.clock.sleep(60 * minutes);
  expect(await rig.ids()).toEqual(["off/rack a"]);
  rig.world.machine("gpu-02").press("on");
  await rig.over("off/rack a");
  rig.world.machine("gpu-03").press("off");
  await rig.entry("off/rack a");
  await rig.runtime.ledger.change("gpu-03", (now) => ({ ...now, want: "off" }));
  await rig.over("off/rack a");
});

test("silent BMCs behind one switch are one entry with their number", async () => {
  const rig = await watched();
  await rig.clock.sleep(3 * minutes);
  const behind = rack.filter((machine) => placeOf(machine)?.domains.includes("switch:1"));
  for (const machine of behind) rig.world.machine(machine).bmc.silent = true;
  expect(await rig.entry("bmc/switch:1")).toMatchObject({
    severity: "normal",
    machines: behind,
    what: "5 machines (switch:1) are not protected by automatic recovery: no response from their BMCs",
  });
  expect(await rig.ids()).toEqual(["bmc/switch:1"]);
  for (const machine of behind) rig.world.machine(machine).bmc.silent = false;
  await rig.over("bmc/switch:1");
});

test("promise 18: a cordon that Lightsout left is listed while the machine serves, and a person's cordon is not", async () => {
  const rig = await watched();
  Object.assign(rig.world.machine("gpu-02").node, { unschedulable: true, cordonedBy: "test/a-run" });
  Object.assign(rig.world.machine("gpu-03").node, { unschedulable: true });
  expect(await rig.entry("cordon/rack a")).toMatchObject({
    machines: ["gpu-02"],
    commands: [expect.stringMatching(/^kubectl uncordon /), "lightsout show a-run"],
  });
  Object.assign(rig.world.machine("gpu-02").node, { unschedulable: false, cordonedBy: undefined });
  await rig.over("cordon/rack a");
});

test("a cluster whose API does not answer is urgent after some minutes, and not listed before", async () => {
  const rig = await watched();
  await rig.clock.sleep(minutes);
  rig.world.api.reachable = false;
  await rig.clock.sleep(2 * minutes);
  rig.world.api.reachable = true;
  await rig.clock.sleep(10 * minutes);
  expect(await rig.ids()).toEqual([]);
  rig.world.api.reachable = false;
  expect(await rig.entry("cluster")).toMatchObject({ severity: "urgent" });
  rig.world.api.reachable = true;
  await rig.over("cluster");
});

test("a lost machine that is not being recovered is on the list until it is back", async () => {
  const rig = await watched();
  await rig.runtime.incidents.open("gpu-02", "Node gpu-02 is Unknown", rig.clock.now());
  expect(await rig.entry("lost/switch:0")).toMatchObject({ severity: "urgent", why: "Node gpu-02 is Unknown", machines: ["gpu-02"] });
  await rig.runtime.incidents.note("gpu-02", { run: "r", why: "its recovery ended failed: the kubelet still answers" }, Infinity);
  await rig.say("hold-requested", { scope: "all", name: "everything", reason: "moving the racks" });
  const told = { severity: "normal", why: "gpu-02: its recovery ended failed: the kubelet still answers" };
  await rig.until("it says why, and who holds it knows", async () => {
    const entry = (await rig.runtime.attention.all()).find(({ id }) => id === "lost/switch:0");
    return entry?.severity === told.severity && entry.why === told.why;
  });
  await rig.runtime.incidents.end("gpu-02", "cancelled: by alice", { at: rig.clock.now(), position: Infinity });
  await rig.over("lost/switch:0");
});

test("a lost machine without a BMC is listed with the command that starts its manual fence", async () => {
  const rig = await watched();
  await rig.runtime.incidents.open("gpu-10", "Node gpu-10 is Unknown", rig.clock.now());
  expect((await rig.entry("lost/switch:0")).commands).toEqual(["lightsout why gpu-10", "lightsout recover gpu-10"]);
});

test("an order that was carried out only in part is on the list until it is settled", async () => {
  const rig = await watched();
  await rig.runtime.ledger.change("gpu-02", (now) => ({ ...now, want: "off", partly: "power-off ended failed: no answer" }));
  expect(await rig.entry("order/gpu-02")).toMatchObject({
    what: "gpu-02 should be off, but the request was only partly completed",
    why: "power-off ended failed: no answer",
    commands: ["lightsout power on gpu-02", "lightsout power off gpu-02 --hard"],
  });
  await rig.say("power-on-requested", { machine: "gpu-02" });
  await rig.over("order/gpu-02");
});

test("a quarantine is on the list until the machine is released", async () => {
  const rig = await watched();
  const quarantine = { reason: "nobody knows", run: "r", since: new Date(rig.clock.now()).toISOString() };
  await rig.runtime.ledger.change("gpu-02", (now) => ({ ...now, quarantine }));
  expect((await rig.entry("quarantine/gpu-02")).commands).toContain("lightsout release gpu-02");
  await rig.say("hold-released", { scope: "machine", name: "gpu-02" });
  await rig.over("quarantine/gpu-02");
});

/** Workers on one store that keep its list, each of which can be killed. */
async function keepers(count: number, own: (worker: number) => readonly NewEntry[] = () => []) {
  const time = createFakeTime();
  const clock = time.clock();
  onTestFinished(() => clock.kill());
  const store = createMemoryStore({ clock });
  let written = 0;
  await store.kv.watch("attention", () => {
    written += 1;
  });
  const all = await Promise.all(
    Array.from({ length: count }, async (_, index) => {
      const mine = time.clock();
      const worker = createWorker({ site: "test", store, clock: mine, functions: [], ports: {}, guards: () => [] });
      await worker.start();
      const stop = keepAttention({ runtime: worker.runtime, placeOf, sources: {}, own: () => own(index) });
      onTestFinished(() => mine.kill());
      return { runtime: worker.runtime, kill: () => mine.kill(), stop };
    }),
  );
  return { all, clock, store, written: () => written };
}

test("three workers write an entry once, and no entry becomes stale when one of them dies", async () => {
  const { all, clock, written } = await keepers(3);
  const [first] = all;
  const { attention, ledger } = (first as (typeof all)[number]).runtime;
  const since = new Date(clock.now()).toISOString();
  await ledger.change("gpu-02", (now) => ({ ...now, quarantine: { reason: "doubt", run: "r", since } }));
  await clock.sleep(10 * minutes);
  expect([(await attention.all()).map(({ id }) => id), written()]).toEqual([["quarantine/gpu-02"], 1]);
  const keeper = all.toSorted((a, b) => (a.runtime.worker() < b.runtime.worker() ? -1 : 1))[0];
  keeper?.kill();
  await ledger.change("gpu-02", ({ quarantine: _, ...rest }) => rest);
  await clock.sleep(5 * minutes);
  expect(await attention.all()).toEqual([]);
});

test("entries of one process disappear when it ends, and other entries stay", async () => {
  const refused: NewEntry = { id: "configuration/a", severity: "normal", what: "it is refused", machines: [], commands: [] };
  const { all, clock } = await keepers(2, (worker) => (worker === 1 ? [refused] : []));
  const [first, second] = all;
  const attention = first?.runtime.attention;
  await attention?.raise({ id: "storm/all", severity: "urgent", what: "a storm", machines: [], commands: [] });
  await clock.sleep(minutes);
  expect((await attention?.all())?.map(({ id }) => id)).toEqual(["storm/all", "configuration/a"]);
  second?.kill();
  await clock.sleep(5 * minutes);
  expect((await attention?.all())?.map(({ id }) => id)).toEqual(["storm/all"]);
});

test("a freeze or a hold without an end is listed after some time, and one with an end is not", async () => {
  const { all, clock } = await keepers(1);
  const { attention, settings } = (all[0] as (typeof all)[number]).runtime;
  const ids = async () => (await attention.all()).map(({ id }) => id);
  const hours = (count: number) => new Date(clock.now() + count * 60 * minutes).toISOString();
  await settings.setFreeze({ reason: "a leak", by: "alice", since: hours(-3) });
  await settings.setHold({ scope: "rack", name: "a", reason: "disks", by: "alice", since: hours(-70) });
  await settings.setHold({ scope: "machine", name: "gpu-01", reason: "fans", by: "alice", since: hours(-70), until: hours(48) });
  await clock.sleep(30 * minutes);
  expect(await ids()).toEqual([]);
  await clock.sleep(60 * minutes);
  expect(await ids()).toEqual(["freeze"]);
  await clock.sleep(60 * minutes);
  expect(await attention.all()).toMatchObject([{ id: "hold/rack/a", commands: ["lightsout release rack a"] }, { id: "freeze" }]);
});
