import { expect, test } from "vitest";
import { clusterless } from "#adapters/cluster/clusterless.ts";
import { LightsoutError } from "#events";
import drill from "#functions/power/drill.ts";
import powerCycle from "#functions/power/power-cycle.ts";
import powerOff from "#functions/power/power-off.ts";
import powerOn from "#functions/power/power-on.ts";
import { drillLapsed } from "#functions/shared/fleet/drills.ts";
import { crashEverywhere, createFakeWorld, type FakeMachineOptions, type FakeWorld } from "#functions/testing/mod.ts";
import coldStart from "#functions/ups/cold-start.ts";
import { notTheSameLookAgain } from "../everywhere.ts";
import { lastOf, startRig } from "../rig.ts";
import { startCloset } from "../ups/closet.ts";

const machine = "nas";
const alive = "tcp://10.0.0.5:22";

async function start(facts: Omit<FakeMachineOptions, "name">) {
  const rig = await startRig({ machines: [{ name: machine, ...facts }], functions: [powerOn, powerOff, powerCycle, drill] });
  Object.assign(rig.ports.cluster, clusterless);
  const order = async (type: string, { agree = false } = {}) => {
    const run = await rig.say(type, { machine });
    if (agree) await rig.answer(run, true);
    await rig.ended(run);
    return await lastOf(rig, run);
  };
  return { rig, order, box: rig.world.machine(machine) };
}

test.each(["power-on-requested", "power-cycle"])("%s ends when the sign that was gone is back", async (type) => {
  const { box, order } = await start({ alive, off: type !== "power-cycle" });
  expect(await order(type)).toMatch(/ok.*did not respond while nas was off, and responds now/);
  expect(box.up()).toBe(true);
  expect(await order("power-on-requested")).toMatch(/ok.*this run did not start nas/);
  expect(await order("power-off-requested")).toBe("finished ok");
});

test("with no sign, power on does not wait for the boot and says what is missing, and a drill is refused", async () => {
  const { box, order } = await start({ off: true });
  expect(await order("power-on-requested")).toMatch(/ok.*its boot cannot be verified.*alive: tcp:22/);
  expect([box.power(), box.up()]).toEqual(["on", false]);
  expect(await order("drill-requested")).toMatch(/refused.*could not verify/);
  expect(box.writes).toHaveLength(1);
});

test("a drill is passed with a sign, and counts until a cluster is added", async () => {
  const { order, rig } = await start({ alive });
  await order("drill-requested", { agree: true });
  expect(await drillLapsed(machine, rig.runtime.settings, rig.ports)).toBeUndefined();
  const { cluster } = createFakeWorld(rig.clock, { machines: [machine] }).ports;
  expect(await drillLapsed(machine, rig.runtime.settings, { ...rig.ports, cluster })).toMatch(/without a cluster.*lightsout drill nas/);
});

test.each([
  ["drill-requested", "on", /failed.*cannot be verified/],
  ["power-cycle", "on", /failed.*cannot be verified/],
  ["power-off-requested", "off", /failed.*reports off, but tcp:.* responds/],
])("a sign that never goes away fails %s, also if every second packet is lost", async (type, power, end) => {
  const { box, order, rig } = await start({ alive });
  let tries = 0;
  rig.ports.os.probe = async () => ({ answered: ++tries % 2 === 0, seen: "its BMC" });
  expect(await order(type, { agree: type === "drill-requested" })).toMatch(end);
  expect([box.power(), await rig.runtime.settings.drill(machine)]).toEqual([power, undefined]);
});

test.each([
  ["cannot be tried", () => Promise.reject(new LightsoutError("LO_ALIVE", "no ping")), /failed.*cannot be verified.*no ping/],
  ["does not return", async () => ({ answered: false, seen: "silent" }), /failed.*did not respond in time/],
])("a sign that %s fails the cycle, and the machine is on", async (_, probe, end) => {
  const { box, order, rig } = await start({ alive });
  rig.ports.os.probe = probe;
  expect(await order("power-cycle")).toMatch(end);
  expect(box.power()).toBe("on");
});

test("a cycle is done once and proven, wherever its worker is killed", async () => {
  const histories = await crashEverywhere<FakeWorld>(
    powerCycle,
    {
      world: (clock) => createFakeWorld(clock, { machines: [{ name: machine, alive }] }),
      ports: ({ ports }) => ({ ...ports, cluster: clusterless }),
      data: { machine, hard: true },
    },
    () => undefined,
    { at: notTheSameLookAgain() },
  );
  expect(histories.length).toBeGreaterThan(20);
  for (const { reason, world } of histories) {
    expect(reason).toContain("did not respond while nas was off");
    expect(world.machine(machine).writes.map(({ verb }) => verb)).toEqual(["force-off", "power-on"]);
  }
});

test.each([
  ["is fulfilled by that boot", false, 1],
  ["with --hard cuts a boot that hangs", true, 2],
])("a second cycle that is ordered during the boot %s", async (_, hangs, offs) => {
  const { box, rig } = await start({ alive });
  box.host.neverBoots = hangs;
  await rig.say("power-cycle", { machine });
  await rig.until("it is switched on", () => box.writes.some(({ verb }) => verb === "power-on"));
  await rig.clock.sleep(15_000);
  await rig.ended(await rig.say("power-cycle", { machine, hard: hangs }));
  expect(box.did.off).toBe(offs);
});

test.each([{ alive }, {}])("a cold start lets the first pool boot before it starts the next: %o", async (sign) => {
  const rig = await startRig({
    machines: [
      { name: machine, pool: "storage", off: true, ...sign },
      { name: "web", off: true },
    ],
    functions: [coldStart, powerOn],
    policy: { coldStart: { pools: ["storage", "workers"], stagger: "1s" } },
  });
  Object.assign(rig.ports.cluster, clusterless);
  rig.ports.os.signsOfLife = async () => [];
  const run = await rig.say("cold-start-requested", {});
  await rig.answer(run, true);
  await rig.until("web is on", () => rig.world.machine("web").power() === "on");
  expect([rig.world.machine(machine).up(), await rig.ended(run)]).toEqual([true, "ok"]);
});

test("after a power failure storage boots first, and all machines return, with a sign or without", async () => {
  const { on, pass, report, runtime, urgent, world } = await startCloset({ alive }, clusterless);
  await report("OB LB", 3);
  expect(on()).toBe("");
  await report("OL", 2);
  for (let looks = 0; looks < 200 && !on().includes("cp"); looks += 1) await pass(0.1);
  expect(world.machine("osd").up()).toBe(true);
  await pass(20);
  expect([on(), await urgent(), (await runtime.ledger.all()).filter(({ want }) => want)]).toEqual(["cp gpu web osd", "", []]);
});
