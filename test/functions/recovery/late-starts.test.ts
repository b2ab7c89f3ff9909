import { expect, test } from "vitest";
import { builtinFunctions } from "#config/wire/functions.ts";
import { defineFunction, defineMachineEvent } from "#functions/mod.ts";
import { serves, startOnUps } from "../power/outlets/mains-site.ts";
import { startRig } from "../rig.ts";
import { startAsleep } from "../scaling/site.ts";

const machine = "w-01";
const minutes = 60_000;
const rebootLabel = "nke.nvidia.com/reboot";
const lateMs = 20 * minutes;
const nicStuck = defineFunction({ id: "nic-stuck", apiVersion: 2, on: defineMachineEvent("nic-stuck") }, async ({ step }) => {
  await step.restart("restart", machine);
});

async function start(watch = ["recovery"], facts = {}) {
  const machines = [{ name: machine, ...facts }, "w-02"];
  const functions = [...builtinFunctions, nicStuck];
  const rig = await startRig({ machines, functions, policy: { rebootLabel }, watch: ["late-returns", "attention", ...watch] });
  if (watch.length === 0) await rig.ports.cluster.watch(() => undefined);
  await rig.clock.sleep(minutes);
  const box = rig.world.machine(machine);
  const problems = async () => (await rig.runtime.attention.all()).filter(({ severity }) => severity !== "news");
  const hasFailed = async () => (await rig.runsOf(machine)).some(({ outcome }) => outcome?.status === "failed");
  return {
    ...{ rig, box, problems },
    say: (type, data = {}) => rig.say(type, { machine, ...data }),
    quarantine: async () => (await rig.runtime.ledger.of(machine)).quarantine,
    async comesLate(meanwhile = () => undefined) {
      await rig.until("its run times out", hasFailed, 120 * minutes);
      await meanwhile();
      await rig.until("it is Ready", () => box.isReady());
      await rig.clock.sleep(4 * minutes);
    },
  };
}

const starts = {
  "a power cycle": ({ say }) => say("power-cycle"),
  "a reboot": ({ say }) => say("machine-reboot-requested"),
  "a function's restart": ({ rig }) => rig.say("nic-stuck", { machine }, { origin: "external" }),
  "a drill": async ({ rig, say }) => rig.answer(await say("drill-requested"), true),
  async "a power-on after a power-off"({ rig, say }) {
    await rig.ended(await say("power-off-requested"));
    await say("power-on-requested");
  },
};

test.for(Object.entries(starts))("a machine that comes late from %s serves, and is not listed", async ([name, begin]) => {
  const site = await start();
  site.box.host.bootMs = lateMs;
  await begin(site);
  await site.comesLate();
  const { did } = site.box;
  expect([serves(site.box), await site.quarantine(), did.on + did.reboot]).toEqual([true, undefined, 1]);
  // The function has failed before its later steps, which its author must still learn.
  expect(await site.problems()).toMatchObject(name === "a function's restart" ? [{ kind: "function-error", machines: [] }] : []);
});

test.for(["off", "on"])("a power-on that leaves no mark is completed when its machine reports (it was %s)", async (power) => {
  const { box, comesLate, problems, rig, say } = await start([]);
  box.isolate();
  if (power === "off") box.press("off");
  await rig.clock.sleep(minutes);
  await say("power-on-requested");
  await comesLate(() => box.isolate(false));
  expect([await problems(), box.did.on]).toEqual([[], power === "off" ? 1 : 0]);
});

test("a machine that has not come back from a power-on is not power-cycled without approval", async () => {
  const { box, problems, rig, say } = await start();
  box.host.bootMs = lateMs;
  box.press("off");
  const run = await say("power-on-requested");
  expect([await rig.ended(run), (await rig.summary(run)).reason]).toEqual(["failed", expect.stringContaining("not be power-cycled again")]);
  await rig.until("the recovery asks", async () =>
    (await rig.runsOf(box.name)).some(({ reason }) => reason.includes("and it has not come back. Power-cycle it?")),
  );
  await rig.until("it is Ready", () => box.isReady());
  await rig.clock.sleep(4 * minutes);
  expect([box.writes.map(({ verb }) => verb), serves(box), await problems()]).toEqual([["power-on"], true, []]);
});

test("a power-on that finds a hung machine on does not rule out the recovery that follows", async () => {
  const { box, rig, say } = await start();
  box.hang();
  const run = await say("power-on-requested");
  expect([await rig.ended(run), (await rig.summary(run)).reason]).toEqual(["failed", expect.not.stringContaining("power-cycled again")]);
  await rig.until("it is recovered", () => box.did.on === 1 && serves(box));
});

test("a machine that comes late from a cold start serves, and nothing stays listed", async () => {
  const { box, comesLate, problems, quarantine, rig } = await start();
  box.host.bootMs = lateMs;
  for (const one of rig.world.machines()) one.press("off");
  await rig.answer(await rig.say("cold-start-requested", {}), true);
  await comesLate();
  expect([serves(box), await quarantine(), await problems(), box.did.on]).toEqual([true, undefined, [], 1]);
});

test("a machine that comes late after its battery shutdown serves, and nothing stays listed", async () => {
  const { attention, box, clock, device, runsOf, runtime, until } = await startOnUps({});
  device.set("OB");
  await until("it is shut down", () => box.power() === "off");
  await clock.sleep(minutes);
  box.host.bootMs = lateMs;
  device.set("OL");
  await until("it is Ready", () => box.did.on === 1 && box.isReady());
  await clock.sleep(4 * minutes);
  expect((await runsOf(box.name)).find((run) => run.function === "battery-back").outcome.status).toBe("failed");
  expect([serves(box), (await runtime.ledger.of(box.name)).quarantine, await attention(), box.did.on]).toEqual([true, undefined, [], 1]);
});

test("a machine that comes late from NVSentinel's reboot serves, and loses the label", async () => {
  const { box, comesLate, quarantine } = await start(["recovery", "gpus", "repair"], { gpus: 1 });
  box.host.bootMs = lateMs;
  box.node.labels[rebootLabel] = "true";
  await comesLate();
  expect([serves(box), await quarantine(), box.node.labels, box.did.reboot]).toEqual([true, undefined, {}, 1]);
});

test("a machine that comes late from a repair serves", async () => {
  const { box, comesLate, quarantine } = await start(["recovery", "diagnosis", "repair"], { repair: "power-cycle" });
  box.host.bootMs = lateMs;
  box.sickness.begin("hung-runtime");
  await comesLate();
  expect([serves(box), await quarantine()]).toEqual([true, undefined]);
});

test("a machine that comes late from an upgrade needs an operator, and is not called silent", async () => {
  const { box, comesLate, problems, rig, say } = await start();
  box.host.bootMs = 60 * minutes;
  await rig.answer(await say("upgrade-requested", { version: "v1.13.10" }), false);
  await comesLate();
  expect([box.node.unschedulable, await problems()]).toMatchObject([true, [{ kind: "quarantine" }]]);
  expect(JSON.stringify(await problems())).not.toContain("not responding");
  expect((await rig.runsOf(machine)).map((run) => run.function)).not.toContain("late-return");
});

test("a machine that is powered off on request before it is back stays cordoned", async () => {
  const { box, comesLate, quarantine, rig, say } = await start();
  box.host.bootMs = lateMs;
  await say("power-cycle");
  await comesLate(() => rig.runtime.ledger.change(machine, (entry) => ({ ...entry, want: "off" })));
  expect([box.node.unschedulable, (await quarantine())?.reason]).toEqual([true, expect.stringContaining("it is meant to be off")]);
});

async function wakingLate() {
  const site = await startAsleep({ machines: [{ name: machine, gpus: 1 }] });
  const box = site.world.machine(machine);
  box.host.bootMs = lateMs;
  site.world.workloads.set("render", { replicas: 1, gpus: 1 });
  await site.until("it is quarantined", async () => (await site.runtime.ledger.of(machine)).quarantine);
  return { site, box };
}

test("a machine that wakes late gets the pod that it was woken for", async () => {
  const { box, site } = await wakingLate();
  await site.until("it is Ready", () => box.isReady());
  await site.clock.sleep(3 * minutes);
  const { entry, learned } = await site.ports.capacity.of(machine);
  expect([site.world.workloads.running("render"), await site.attention()]).toEqual([[machine], []]);
  expect([entry.asleep, learned.sleep, box.did.on]).toEqual([undefined, undefined, 1]);
});

test("a machine that wakes late stays awake for as long as was requested", async () => {
  const site = await startAsleep({ machines: [{ name: machine, gpus: 1 }] });
  const box = site.world.machine(machine);
  box.host.bootMs = lateMs;
  expect(await site.ended(await site.say("wake-requested", { machine, for: "40m" }))).toBe("failed");
  await site.until("it serves", () => serves(box));
  await site.clock.sleep(35 * minutes);
  expect(serves(box)).toBe(true);
  await site.until("it sleeps again", () => box.power() === "off");
});

test("a machine that wakes late with another version of Talos stays quarantined", async () => {
  const { box, site } = await wakingLate();
  await site.until("it is Ready", () => box.isReady());
  box.system.running = { ...box.system.running, version: "v1.14.0" };
  await site.clock.sleep(3 * minutes);
  expect([box.node.unschedulable, await site.attention()]).toEqual([true, expect.arrayContaining([expect.stringContaining("instead of")])]);
});
