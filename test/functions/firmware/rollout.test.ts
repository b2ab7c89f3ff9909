import { expect, test } from "vitest";
import { DeviceError } from "#events";
import { readBoots } from "#functions/shared/fleet/boots.ts";
import { drillLapsed } from "#functions/shared/fleet/drills.ts";
import { shows } from "../rig.ts";
import { bios, bmc, machine, minutes, settings, startFirmwareSite } from "./site.ts";

const three = [machine, "w-02", "w-03"];

test("a machine gets its BMC, BIOS and settings, and a new drill before its uncordon", async () => {
  const { begin, box, end, record, rig, serves } = await startFirmwareSite({ bios, bmc, settings }, { watch: true, drills: true });
  box.firmware.flashMs = 12 * minutes;
  const outlets = { plug: "id" };
  await rig.ports.drills.pass(machine, { run: "old", hardware: { firmware: "6.00" }, offMs: 1, bootMs: 1, gpus: 0, outlets });
  const run = await begin();
  await shows(rig, run, "uploading BMC 7.10: 50% of 30 MB");
  expect(await end(run)).toMatchObject({ status: "ok" });
  expect(box.firmware).toMatchObject({ bios: "2.0.0", attributes: { SriovGlobalEnable: "Enabled", AcPwrRcvryUserDelay: 120 } });
  expect(box.writes.map(({ verb }) => verb).join(" ")).toBe("flash flash power-on set-bios power-on power-on");
  expect([serves(), box.did.reboot, box.did.uncordon, rig.world.violations()]).toEqual([true, 0, 1, []]);
  expect(await rig.ports.drills.of(machine)).toMatchObject({ run, outlets, hardware: { firmware: "7.10" } });
  expect(await drillLapsed(machine, rig.runtime.settings, rig.ports)).toBeUndefined();
  const steps = (await rig.journal(run)).map(({ step }) => step);
  expect(steps.filter((step) => ["drill: store the result", "uncordon"].includes(step))).toEqual(["drill: store the result", "uncordon"]);

  await rig.clock.sleep(5 * minutes);
  expect(await record()).toEqual({ machine });
  expect((await rig.runtime.attention.all()).filter(({ severity }) => severity !== "news")).toEqual([]);
  // The boot that flashed is no boot time.
  expect(Math.max(...(await readBoots(rig.runtime.store, machine)).map(({ tookMs = 0 }) => tookMs))).toBeLessThan(5 * minutes);
});

test("it asks for one machine with trust auto, and changes nothing if you decline", async () => {
  const { box, plan, rig } = await startFirmwareSite({ bios });
  const { ask, run } = await plan({ machines: [machine] });
  expect(ask).toMatch(/No real BMC has been flashed.*BIOS: 1.0.0 → 2.0.0/);
  await rig.answer(run, false);
  expect([await rig.ended(run), box.writes, box.did.cordon]).toEqual(["denied", [], 0]);
});

test("a BMC that misses every second firmware reading still gets its plan", async () => {
  const { plan, rig } = await startFirmwareSite({ bios, settings });
  const { firmware } = rig.world.ports.power.of(machine);
  let calls = 0;
  for (const operation of ["running", "tasks", "bios", "planBios", "planUpdate"]) {
    const read = firmware[operation];
    const missed = new DeviceError("LO_BMC_TIMEOUT", { target: machine, operation, effect: "none" }, "no answer");
    firmware[operation] = (...args) => (++calls % 2 === 1 ? Promise.reject(missed) : read(...args));
  }
  expect((await plan({ machines: [machine] })).ask).toContain("BIOS: 1.0.0 → 2.0.0");
  expect(calls).toBeGreaterThanOrEqual(10);
});

test("each model has a canary, and a machine that needs less is no canary for the others", async () => {
  const entries = [
    { bios, settings },
    { model: "poweredge r650", bios },
  ];
  const { box, plan, rig } = await startFirmwareSite(entries, { names: [...three, "w-04", "w-05"] });
  box.firmware.bios = bios.version;
  rig.world.machine("w-04").bmc.identity.model = "PowerEdge R650";
  rig.world.machine("w-05").bmc.identity.model = "ProLiant";
  const { left, order, run } = await plan();
  expect(order.map((one) => `${one.machine} ${one.canary}`)).toEqual(["w-01 true", "w-02 true", "w-04 true", "w-03 false"]);
  expect(left).toEqual({ "w-05": "no firmware is declared for its model (ProLiant)" });
  await rig.answer(run, true);
  expect(await rig.ended(run)).toBe("ok");
  expect(rig.world.machines().map(({ firmware }) => firmware.bios)).toEqual(["2.0.0", "2.0.0", "2.0.0", "2.0.0", "1.0.0"]);
  expect((await plan()).reason).toContain("4 already run the declared firmware");
});

test.each(["fails", "loses its version"])("a canary that %s stops the rollout", async (how) => {
  const { box, plan, rig } = await startFirmwareSite({ bios }, { names: three });
  if (how === "fails") box.firmware.fault = "task-fails";
  const { run } = await plan();
  await rig.answer(run, true);
  if (how !== "fails") await shows(rig, run, "Watch the canary");
  box.firmware.bios = "1.0.0";
  expect([await rig.ended(run), rig.world.machine("w-02").did.cordon]).toEqual(["failed", 0]);
});

test.each([
  [{ settings: { SriovGlobalEnable: "On" } }, "must be Enabled or Disabled"],
  [{ settings: { Sriov: "Enabled" } }, "Sriov is not a setting"],
  [{ settings: { AcPwrRcvryUserDelay: "soon" } }, "must be a number"],
  [{ bios: { ...bios, image: { ...bios.image, sha256: "0" } } }, "checksum"],
])("%j is refused before any question or drain", async (declared, why) => {
  const { box, plan } = await startFirmwareSite(declared);
  expect(await plan()).toMatchObject({ ask: undefined, reason: expect.stringContaining(why) });
  expect(box.did.cordon).toBe(0);
});

test.each([
  [{ bios: { version: "3" } }, {}, "no image is declared"],
  [{ bios }, { carriesLightsout: true }, "runs Lightsout"],
  [{ bios }, { off: true }, "no Ready Node"],
  [{ bios }, { role: "control-plane" }, "--confirm w-01"],
  [{ bios }, { bmc: { kind: "ipmi", address: "192.0.2.1" } }, "needs Redfish"],
])("case %#: a machine is left out with the reason", async (declared, facts, why) => {
  const { plan } = await startFirmwareSite(declared, { facts });
  expect((await plan()).left[machine]).toContain(why);
});

test.each([1, 2, 3])("one of %i control planes is updated", async (count) => {
  const { rig, update } = await startFirmwareSite({ bios }, { names: three.slice(0, count), facts: { role: "control-plane" }, etcd: true });
  expect(await update({ machines: [machine], ...(count < 3 && { confirm: machine }) })).toMatchObject({ status: "ok" });
  if (count === 3) expect(rig.world.violations()).toEqual([]);
});

test.each([
  ["needs a restart for its image", { bmc }, ({ plans }) => Object.assign(plans.bmc, { activation: "bmc-restart" }), 1],
  ["needs the host off", { bios }, ({ plans }) => Object.assign(plans.bios, { needsHostOff: true }), 0],
  ["restarts the host unasked", { bios }, (firmware) => Object.assign(firmware, { fault: "restarts-host" }), 0],
  ["shows no task for its own image", { bmc }, (firmware) => Object.assign(firmware, { fault: "hides-task" }), 0],
])("a BMC that %s is updated", async (_, declared, prepare, restarts) => {
  const { box, rig, sent, serves, update } = await startFirmwareSite(declared);
  prepare(box.firmware);
  expect(await update()).toMatchObject({ status: "ok" });
  expect([serves(), sent("flash"), sent("reset-controller"), rig.world.violations()]).toEqual([true, 1, restarts, []]);
});

test("a setting that the new BIOS resets is set again", async () => {
  const { begin, box, rig } = await startFirmwareSite({ bios, settings: { TpmSecurity: "On" } });
  const run = await begin();
  await rig.until("it is flashed", () => box.firmware.bios === bios.version);
  box.firmware.attributes.TpmSecurity = "Off";
  expect([await rig.ended(run), box.firmware.attributes.TpmSecurity]).toEqual(["ok", "On"]);
});

test("after a rejected image the machine returns to service, and nothing blocks it", async () => {
  const { record, rig, serves, update } = await startFirmwareSite({ bios });
  let uploads = 0;
  rig.world.ports.power.of(machine).firmware.update = async (permit) => {
    await permit.gate();
    uploads += 1;
    throw new DeviceError("LO_BMC_REFUSED", { target: machine, operation: "flash", effect: "none" }, "bad signature");
  };
  expect(await update()).toMatchObject({ status: "refused", reason: expect.stringContaining("bad signature") });
  expect([uploads, serves(), await record()]).toEqual([1, true, { machine }]);
});

test("a BMC that returns without its login stops the update at once", async () => {
  const { rig, serves, update } = await startFirmwareSite({ bmc });
  let logins = 0;
  rig.world.ports.power.of(machine).firmware.findTask = async () => {
    logins += 1;
    throw new DeviceError("LO_BMC_AUTH", { target: machine, operation: "log in", effect: "none" }, "wrong password");
  };
  expect(await update()).toMatchObject({ status: "failed", reason: expect.stringContaining("wrong password") });
  expect([logins, serves()]).toEqual([1, false]);
});

test("a BMC that takes 20 seconds for a reading is updated, and passes as a canary", async () => {
  const { plan, rig } = await startFirmwareSite({ bmc }, { names: [machine, "w-02"] });
  const { firmware } = rig.world.ports.power.of(machine);
  const { running } = firmware;
  firmware.running = (signal) => rig.clock.sleep(20_000, signal).then(running);
  const { run } = await plan();
  await rig.answer(run, true);
  expect(await rig.ended(run)).toBe("ok");
});

test("machines without a declared Talos are compared and updated", async () => {
  const { end, plan, rig } = await startFirmwareSite({ settings }, { names: [machine, "w-02"] });
  Object.assign(rig.ports.configs, { has: () => false, versions: () => undefined });
  for (const { system } of rig.world.machines()) system.faults.silent = true;
  Object.assign(rig.ports.talos, { absent: true });
  expect(JSON.stringify(await end(await rig.say("drift-check-requested", {})))).toContain("SriovGlobalEnable Disabled");
  const { run } = await plan();
  await rig.answer(run, true);
  expect(await end(run)).toMatchObject({ status: "ok" });
  expect(rig.world.machine("w-02").firmware.attributes.SriovGlobalEnable).toBe("Enabled");
});

test("after a failure and a release, a new rollout does the rest, with the drill", async () => {
  const { begin, box, plan, rig, sent, serves } = await startFirmwareSite({ bmc, settings });
  await rig.ports.drills.pass(machine, { run: "old", hardware: { firmware: "6.00" }, offMs: 1, bootMs: 1, gpus: 0 });
  const first = await begin();
  await rig.until("the settings are staged", () => sent("set-bios"));
  box.firmware.pending = {};
  expect(await rig.ended(first)).toBe("failed");
  await rig.say("hold-released", { scope: "machine", name: machine });
  const { run } = await plan();
  await rig.answer(run, true);
  expect([await rig.ended(run), sent("flash"), serves()]).toEqual(["ok", 1, true]);
  expect(await drillLapsed(machine, rig.runtime.settings, rig.ports)).toBeUndefined();
});

test.each([
  ["happened", 1],
  ["did-not-happen", 2],
])("a parked upload is resumed with %s", async (word, uploads) => {
  const { begin, box, rig, sent, serves } = await startFirmwareSite({ bios });
  Object.assign(box.bmc, { losesAnswers: true, ignores: uploads - 1 });
  box.firmware.fault = "hides-task";
  const run = await begin();
  expect(await rig.ended(run)).toBe("parked");
  box.bmc.losesAnswers = false;
  await rig.say("run-resume-requested", { run, word, step: "BIOS update to 2.0.0" });
  await shows(rig, run, "Has the flash ended?");
  await rig.answer(run, true);
  await rig.until("it serves", serves);
  expect([sent("flash"), box.firmware.bios]).toEqual([uploads, bios.version]);
});

test("with upgrade.waitForJobs, a machine is not flashed while its Job runs", async () => {
  const { box, plan, rig, sent } = await startFirmwareSite({ bios });
  rig.world.policy.upgrade = { ...rig.world.policy.upgrade, waitForJobs: "1h" };
  box.pods = [{ name: "train-0", owner: "Job/train" }];
  const { obstacle, run } = await plan();
  await rig.answer(run, true);
  await rig.pass(5);
  expect([obstacle, box.node.unschedulable, box.pods.length, sent("flash")]).toEqual([undefined, true, 1, 0]);
  // A power cycle takes the machine over. The rollout's approval also covers the second attempt.
  await rig.say("power-cycle", { machine });
  expect([await rig.ended(run), sent("flash"), box.node.unschedulable]).toEqual(["ok", 1, false]);
});
