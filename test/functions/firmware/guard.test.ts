import { expect, test } from "vitest";
import type { ActIntent, ActVerb } from "#events";
import powerCycle from "#functions/power/power-cycle.ts";
import { createFlashes } from "#functions/shared/records/firmware.ts";
import { startSite as startWithCli } from "../operator/readiness/site.ts";
import { machine, minutes, startSite } from "../repair/site.ts";
import { lastOf, lost, type Rig, shows, startRig } from "../rig.ts";

const name = "Firmware Update: BIOS";
const flashing = { firmwareUpdate: true, update: name, raw: name };
const staged = { firmwareUpdate: false, stagedUpdate: name, raw: "idle" };
const idle = { firmwareUpdate: false, raw: "idle" };

async function start() {
  const rig = await startRig({ machines: [{ name: machine, outlets: 1 }, "w-02", "w-03"], patience: "60s" });
  const cut = async (more = {}) => rig.ended(await rig.say("power-off-requested", { machine, hard: true, ...more }));
  return { rig, cut, box: rig.world.machine(machine), flashes: createFlashes(rig.runtime.store, () => rig.clock.now()) };
}

/** The verdict on an act that no person requested. */
async function verdictOn({ runtime }: Rig, verb: ActVerb, data = {}): Promise<string | undefined> {
  const intent = { run: "r", function: powerCycle, event: { data }, machine, verb, observed: { is: "not-done" } } as ActIntent;
  return (await runtime.guards.find((guard) => guard.name === "firmware")?.check(intent))?.says;
}

test("a flash blocks every act that stops or restarts a machine or its BMC, and only a person can override it", async () => {
  const { box, rig } = await start();
  box.bmc.activity = flashing;
  const stops = ["power-off", "force-off", "mains-off", "reset", "reset-controller"] as const;
  for (const verb of [...stops, "os-shutdown", "os-reboot", "os-reset", "upgrade", "rollback"] as const)
    expect(await verdictOn(rig, verb, { interruptFlash: name }), verb).toBe("wait");
  for (const verb of ["power-on", "mains-on", "settle-node"] as const) expect(await verdictOn(rig, verb), verb).toBe("allow");
});

test.each([{ hard: false }, {}, { confirm: machine }, { interruptFlash: "Firmware Update: NIC" }])(
  "a request with %j is refused before the cordon",
  async (data) => {
    const { box, cut } = await start();
    box.bmc.activity = flashing;
    expect(await cut(data)).toBe("refused");
    expect([box.writes, box.did.cordon, box.did.shutdown]).toEqual([[], 0, 0]);
  },
);

test("the refusal has the command that overrides it, for one machine", async () => {
  const { box, cli, json, pass } = await startWithCli();
  box.bmc.activity = { ...flashing, update: "BIOS" };
  await cli("power off w-1 --hard");
  await cli("power off w-1 w-2 --hard --interrupt-flash BIOS");
  await pass(1);
  const why = await json("why w-1");
  expect([why.readiness.state, why.readiness.code, box.power()]).toEqual(["blocked", "firmware", "on"]);
  const command = "power off w-1 --hard --interrupt-flash BIOS";
  expect(JSON.stringify(why)).toContain(command);
  await cli(command);
  await pass(1);
  expect(box.power()).toBe("off");
});

test("a flash that starts during the drain delays the shutdown until it ends", async () => {
  const { box, rig } = await start();
  const run = await rig.say("power-cycle", { machine });
  await rig.until("the cordon", () => box.node.unschedulable);
  box.bmc.activity = flashing;
  await rig.clock.sleep(20 * minutes);
  expect([box.did.off, await lastOf(rig, run)]).toEqual([0, expect.stringContaining(name)]);
  box.bmc.activity = idle;
  expect([await rig.ended(run), box.did.off]).toEqual(["ok", 1]);
});

test("a flash that is recorded after the guards have agreed closes the gate", async () => {
  const { box, flashes, rig } = await start();
  box.bmc.refuses = () => void flashes.start(machine, { name, run: "other" });
  await shows(rig, await rig.say("power-off-requested", { machine, hard: true }), name);
  expect(box.writes).toEqual([]);
});

test.each([
  ["is silent", { silent: true }],
  ["fails to list its updates", { activity: { ...idle, updatesUnknown: true } }],
])("a BMC that %s blocks only while a flash that was seen is unfinished", async (_, fault) => {
  const { box, rig } = await start();
  const verdictWith = (state: object) => {
    Object.assign(box.bmc, { silent: false, activity: idle }, state);
    return verdictOn(rig, "mains-off");
  };
  expect(await verdictWith(fault)).toBe("allow");
  await verdictWith({ activity: flashing });
  await rig.clock.sleep(5 * 60 * minutes);
  expect([await verdictWith(fault), await verdictWith({}), await verdictWith(fault)]).toEqual(["wait", "allow", "allow"]);
});

test.each(["force-off", "os-shutdown", "mains-off"])("a slow BMC is waited for before %s", async (verb) => {
  const { box, rig } = await start();
  Object.assign(box.bmc, { activity: flashing, answerMs: 45_000 });
  expect(await verdictOn(rig, verb)).toBe("wait");
});

test("one missed call does not hide a flash", async () => {
  const { box, rig } = await start();
  box.bmc.activity = flashing;
  let calls = 0;
  Object.defineProperty(box.bmc, "silent", { get: () => ++calls === 1 });
  expect(await verdictOn(rig, "force-off")).toBe("wait");
});

test("a flash that Lightsout started blocks until its run finishes it, although the BMC shows none", async () => {
  const { cut, flashes } = await start();
  await flashes.start(machine, { name, run: "ours" });
  await flashes.finish(machine, "another");
  expect(await cut()).toBe("refused");
  await flashes.finish(machine, "ours");
  expect(await cut()).toBe("ok");
});

test("a BMC that goes silent in a flash is reported, and revived only with the name of the flash", async () => {
  const { box, machineEntries, pass, rig } = await startSite({ outlets: 1 });
  box.node.unschedulable = true;
  box.bmc.activity = flashing;
  await pass(3);
  Object.assign(box.bmc, { silent: true, activity: idle });
  await pass(20);
  expect(await machineEntries()).toMatchObject([{ kind: "firmware", why: expect.stringContaining(name) }]);
  const revive = async (more: object) => {
    const run = await rig.say("revive-requested", { machine, ...more });
    if ("interruptFlash" in more) await rig.answer(run, true);
    return rig.ended(run);
  };
  expect([await revive({}), box.did.off]).toEqual(["refused", 0]);
  expect([await revive({ interruptFlash: name }), box.did.off]).toEqual(["ok", 1]);
  await pass(5);
  expect(await machineEntries()).toEqual([]);
});

test("a flash that a person has interrupted is forgotten", async () => {
  const { cut, flashes, rig } = await start();
  await flashes.start(machine, { name, run: "ours" });
  expect(await cut({ interruptFlash: name })).toBe("ok");
  await rig.clock.sleep(1000);
  expect(await flashes.of(machine)).toEqual({ machine });
});

test("a flash that lasts an hour is reported until it ends", async () => {
  const { box, machineEntries, pass, rig } = await startSite();
  box.bmc.activity = flashing;
  await rig.ports.power.of(machine).activity();
  await pass(50);
  expect(await machineEntries()).toEqual([]);
  await pass(15);
  expect(await machineEntries()).toMatchObject([{ kind: "firmware" }]);
  box.bmc.activity = idle;
  await pass(5);
  expect(await machineEntries()).toEqual([]);
});

test("a staged update does not block a recovery, whose boot is protected and gets the time that it needs", async () => {
  const { box, cut, rig } = await start();
  box.bmc.activity = staged;
  box.host.bootMs = 25 * minutes;
  const run = await lost(rig, machine);
  await rig.until("it is powered on", () => box.did.on === 1, 3 * minutes);
  // This BMC shows nothing of the flash during POST.
  box.bmc.activity = idle;
  await rig.clock.sleep(20 * minutes);
  expect(await verdictOn(rig, "force-off")).toBe("wait");
  expect([await rig.ended(run), box.did.off]).toEqual(["ok", 1]);
  expect(await cut()).toBe("ok");
});

test("a boot that applies an update and never ends is reported, and is not cut again", async () => {
  const { box, machineEntries, pass, runs } = await startSite();
  box.bmc.activity = staged;
  box.host.neverBoots = true;
  box.hang();
  await pass(45);
  expect([(await runs()).at(-1)?.outcome?.code, box.did.off]).toEqual(["not-booted", 1]);
  expect(await machineEntries()).toMatchObject([{ kind: "quarantine" }]);
});

test("the boot is also protected if someone else has started it", async () => {
  const { box, cut } = await start();
  box.host.bootMs = 20 * minutes;
  box.goDown("firmware");
  box.bmc.activity = { ...staged, booting: true };
  expect(await cut()).toBe("refused");
});

test("a recovery does not use the outlets of a machine whose BMC went silent in a flash, whatever is approved", async () => {
  const { box, rig } = await start();
  box.bmc.activity = flashing;
  const run = await lost(rig, machine);
  await rig.clock.sleep(minutes);
  box.bmc.silent = true;
  for (let minute = 0; minute < 20; minute += 1) {
    if ((await rig.summary(run))?.status === "asking") await rig.answer(run, true);
    await rig.clock.sleep(minutes);
  }
  expect([(await rig.summary(run))?.guard, box.did.off]).toEqual(["firmware", 0]);
});
