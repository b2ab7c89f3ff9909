import { expect, test } from "vitest";
import nodeLost from "#functions/recovery/node-lost.ts";
import { machine, tellEverywhere } from "../everywhere.ts";
import { serves } from "../power/outlets/mains-site.ts";
import { lost, rack, startRig } from "../rig.ts";

const minutes = 60_000;
const hours = 60 * minutes;

async function start() {
  const rig = await startRig({ machines: rack.slice(0, 4), watch: ["attention"] });
  const box = rig.world.machine(machine);
  const listed = async () => (await rig.runtime.attention.all()).filter(({ what }) => what.includes("is waiting for a BMC"));
  return { rig, box, listed };
}

/** The BMC dies just as the recovery connects to send this request. */
async function stalledAt(verb) {
  const site = await start();
  const { box, rig } = site;
  const power = rig.world.ports.power.of(machine);
  const send = power[verb];
  power[verb] = (...given) => {
    box.bmc.silent = true;
    power[verb] = send;
    return send(...given);
  };
  const run = await lost(rig);
  await rig.until("it is listed", async () => (await site.listed()).length === 1);
  return { ...site, run };
}

test.each(["off", "on"])("a recovery waits beyond its timeout for a BMC that died before the power-%s, and then asks", async (verb) => {
  const { box, listed, rig, run } = await stalledAt(verb);
  const entries = (await rig.journal(run)).length;
  await rig.clock.sleep(130 * minutes);
  expect([(await listed()).length, (await rig.journal(run)).length]).toEqual([1, entries]);
  box.bmc.silent = false;
  await rig.clock.sleep(20 * minutes);
  expect([(await rig.summary(run)).status, box.did[verb]]).toEqual(["asking", 0]);
  await rig.answer(run, true);
  expect(await rig.ended(run)).toBe("ok");
  expect([box.did.off, box.did.on, serves(box), await listed()]).toEqual([1, 1, true, []]);
});

test.each(["off", "on"])(
  "a machine that is started manually is back in service, although its BMC died before the power-%s",
  async (verb) => {
    const { box, rig, run } = await stalledAt(verb);
    expect(box.node.taintedAt !== undefined).toBe(verb === "on");
    box.press("off");
    box.press("on", 5000);
    await rig.until("it is back", () => serves(box), 10 * minutes);
    await rig.ended(run);
    expect([box.node.taintedAt, (await rig.runtime.ledger.of(machine)).quarantine]).toEqual([undefined, undefined]);
  },
);

test.each([
  ["its machine returns", 0],
  ["the BMC returns and shows that it was lost", 1],
])("a power-on whose BMC died after the request needs no operator when %s", async (_, ignores) => {
  const { box, listed, rig } = await start();
  const power = rig.world.ports.power.of(machine);
  const { on } = power;
  power.on = async (permit) => {
    power.on = on;
    box.bmc.ignores = ignores;
    const answer = await on(permit);
    box.bmc.silent = true;
    return answer;
  };
  box.host.bootMs = 4 * minutes;
  const run = await lost(rig);
  await rig.until("it is listed", async () => (await listed()).length === 1);
  box.bmc.silent = ignores === 0;
  expect([await rig.ended(run), serves(box), box.node.taintedAt, box.did.on]).toEqual(["ok", true, undefined, 1]);
});

test("a BMC that is busy for hours is asked ever more rarely, and its recovery stays listed", async () => {
  const { box, listed, rig } = await start();
  box.bmc.busyUntil = rig.clock.mono() + 3 * hours;
  const run = await lost(rig);
  await rig.until("it is listed", async () => (await listed()).length === 1);
  await rig.until("it is no longer listed", async () => (await listed()).length === 0, 4 * hours);
  expect(box.did.off).toBe(1);
  expect(await rig.ended(run)).toBe("ok");
  expect((await rig.journal(run)).filter(({ is }) => is === "intent").length).toBeLessThan(60);
});

test.each(["power-off-requested", "power-cycle"])("%s takes the machine over from a stalled recovery", async (type) => {
  const { rig, run } = await stalledAt("on");
  await rig.say(type, { machine, hard: true });
  await rig.until("the recovery has ended", async () => (await rig.summary(run))?.status === "finished", minutes);
});

test("a command parks instead, offers its retry first, and sends nothing later", async () => {
  const { box, rig } = await start();
  box.bmc.busyUntil = rig.clock.mono() + 10 * minutes;
  const run = await rig.say("power-off-requested", { machine, hard: true });
  expect(await rig.ended(run)).toBe("parked");
  await rig.clock.sleep(hours);
  expect(JSON.stringify(await rig.runtime.attention.all()).match(/resume \S+ ([a-z-]+)/)?.[1]).toBe("did-not-happen");
  expect(box.did.off).toBe(0);
});

const story = { spec: nodeLost, data: { machine }, ends: "on", off: 1, looks: 1 } as const;

tellEverywhere(
  {
    ...{ ...story, where: "that stalls while it is refused as busy", from: /\boff\b/, on: 1 },
    prepare(world) {
      world.machine(machine).hang();
      world.machine(machine).bmc.busyUntil = 4 * minutes;
    },
  },
  [["honest", "crash"]],
);

tellEverywhere(
  {
    ...{ ...story, where: "that stalls until its machine is started manually", from: /\bon\b/, on: 0 },
    prepare(world) {
      const box = world.machine(machine);
      const power = world.ports.power.of(machine);
      const { on } = power;
      box.hang();
      power.on = (permit) => {
        box.bmc.silent = true;
        box.press("on", 2 * minutes);
        return on(permit);
      };
    },
  },
  [["honest", "crash"]],
);

test("a machine that was attested off loses its taint when it boots, although its BMC stays dead", async () => {
  const { box, rig, run } = await stalledAt("off");
  box.press("off");
  await rig.say("off-attested", { machine, reason: "unplugged", until: new Date(rig.clock.now() + hours).toISOString() });
  await rig.until("it may be plugged in", async () => (await rig.runtime.incidents.of(machine)).manualFence?.stage === "plug-in");
  expect(box.node.taintedAt).toBeDefined();
  box.press("on");
  await rig.until("it is back", () => serves(box), 10 * minutes);
  expect([await rig.ended(run), box.node.taintedAt, box.writes]).toEqual(["superseded", undefined, []]);
});
