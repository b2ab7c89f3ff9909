import { expect, test } from "vitest";
import { unknownHardware } from "#adapters/power/hardware.ts";
import { subscribedRecord } from "#adapters/triggers/bmc/records.ts";
import { alertsRecord, LightsoutError, partFaultsRecord } from "#events";
import { findFaultyParts } from "#functions/repair/controllers/diagnosis/faulty-parts.ts";
import { createRig as createCli } from "#test/adapters/cli/rig.ts";
import { only } from "../../controllers.ts";
import { startRig } from "../../rig.ts";
import { inNoTime, operatorOf } from "../../scaling/operator.ts";

/** Long enough for the hourly reading and the one that confirms it. */
const confirmed = 85;
const healthy = { ...unknownHardware, parts: { supply: "ok", fan: "ok", memory: "ok", drive: "ok" }, system: "ok" };
const part = (kind, name, health = "failed") => ({ kind, name, health, raw: "Critical" });
const faulty = (...faults) => ({
  ...healthy,
  parts: { ...healthy.parts, ...Object.fromEntries(faults.map((one) => [one.kind, one.health])) },
  faults,
});

async function startSite() {
  const rig = await startRig({ machines: ["a", "b"] });
  const { ports, worker, world } = rig;
  world.api.watchMs = 10_000;
  /** What a BMC reports, instead of the state of its machine. */
  const readings = {};
  const power = {
    ...ports.power,
    of(machine) {
      const real = ports.power.of(machine);
      const hardware = async () => {
        if (readings[machine] instanceof Error) throw readings[machine];
        return readings[machine] ?? real.hardware();
      };
      return { ...real, hardware };
    },
  };
  const adapt = only(["incidents", "power", "hardware", "diagnosis", "attention"]);
  await ports.cluster.watch(() => undefined);
  await rig.restart({ ports: { ...ports, power }, adapt });
  await rig.pass(2);
  return {
    ...rig,
    readings,
    listed: async () => (await rig.entries()).map(({ id, machines }) => `${id} ${machines}`).toSorted(),
    accept: (problem) => worker.accept({ type: "problem-accepted", data: { problem }, origin: "operator", source: "test", actor: "alice" }),
  };
}

test("a failed supply is listed until it is replaced, and restarts nothing", async () => {
  const site = await startSite();
  const box = site.world.machine("a");
  box.sickness.begin("failed-part");
  await site.pass(confirmed);
  expect(await site.entries()).toMatchObject([
    { id: "hardware/supply", severity: "normal", what: "a has a failed power supply", why: "a: supply PSU2 has failed: Critical" },
  ]);
  expect((await site.entries())[0]).not.toHaveProperty("faults");
  expect(await Array.fromAsync(site.worker.runs.newest({}))).toEqual([]);
  site.readings.a = healthy;
  await site.pass(65);
  expect(await site.entries()).toEqual([]);
});

test("a fault that one reading happens to see is never listed", async () => {
  const site = await startSite();
  await site.pass(55);
  site.readings.a = faulty(part("fan", "FAN1"));
  await site.pass(10);
  expect((await partFaultsRecord.get(site.runtime.store, "a")).faults).toHaveLength(1);
  site.readings.a = healthy;
  for (let minute = 0; minute < 30; minute += 2) {
    await site.pass(2);
    expect(await site.entries()).toEqual([]);
  }
  expect(await partFaultsRecord.get(site.runtime.store, "a")).toBeUndefined();
});

test.for([
  ["fails", new LightsoutError("LO_BMC_TIMEOUT", "no answer")],
  ["is too busy to list its parts", { ...unknownHardware, system: "ok", isPartial: true }],
  ["no longer knows the health", unknownHardware],
])("a BMC that %s clears nothing, also after a restart", async ([, reading]) => {
  const site = await startSite();
  site.readings.a = faulty(part("supply", "PSU2"));
  await site.pass(confirmed);
  site.readings.a = reading;
  await site.restart();
  await site.pass(150);
  expect(await site.listed()).toEqual(["hardware/supply a"]);
});

test("a fault bit of IPMI ends although the health stays unknown", async () => {
  const site = await startSite();
  site.readings.a = { ...unknownHardware, faults: [{ kind: "fan", health: "failed", raw: "cooling fault" }] };
  await site.pass(confirmed);
  expect(await site.listed()).toEqual(["hardware/fan a"]);
  site.readings.a = unknownHardware;
  await site.pass(confirmed);
  expect(await site.listed()).toEqual([]);
});

test("an acceptance covers only the listed faults, and ends with them", async () => {
  const site = await startSite();
  const [first, second] = [part("drive", "Bay 1"), part("drive", "Bay 2", "degraded")];
  site.readings.a = faulty(first);
  await site.pass(confirmed);
  await site.accept("hardware/drive");
  await site.restart();
  await site.pass(1);
  expect(await site.listed()).toEqual(["accepted/hardware/drive a"]);

  Object.assign(site.readings, { a: faulty(first, second), b: faulty(first) });
  await site.pass(confirmed);
  expect(await site.entries()).toMatchObject([
    { id: "hardware/drive", why: "a: drive Bay 2 is degraded: Critical; b: drive Bay 1 has failed: Critical" },
    { severity: "news", why: "a: drive Bay 1 has failed: Critical · Accepted by alice" },
  ]);
  await site.accept("hardware/drive");

  Object.assign(site.readings, { a: faulty(first, part("drive", "Bay 2")), b: healthy });
  await site.pass(65);
  expect(await site.listed()).toEqual(["accepted/hardware/drive a", "hardware/drive a"]);
  site.readings.b = faulty(first);
  await site.pass(confirmed);
  expect(await site.listed()).toEqual(["accepted/hardware/drive a", "hardware/drive a,b"]);
});

test("the command accepts, withdraws, refuses a typo, and is audited", async () => {
  const site = await startSite();
  const { run } = await inNoTime(site, createCli({ real: operatorOf(site) }));
  const cli = async (line) => Object.values(await inNoTime(site, run(...line.split(" ")))).join("");
  Object.assign(site.readings, { a: faulty(part("supply", "PSU2")), b: faulty(part("supply", "PSU2"), part("fan", "FAN1")) });
  await site.pass(confirmed);
  expect(await cli("attention")).toContain("lightsout accept hardware/supply");
  expect(await cli("accept hardware/suply")).toContain('No problem has the id "hardware/suply"');
  expect(await cli("accept hardware/fan a")).toContain("does not list a");
  await cli("accept hardware/supply a --reason spare");
  await site.pass(0.2);
  expect(await site.listed()).toEqual(["accepted/hardware/supply a", "hardware/fan b", "hardware/supply b"]);
  expect(await cli("attention")).toMatch(/Accepted by .*\(spare\).*lightsout accept hardware\/supply --undo/s);
  await cli("accept hardware/supply --undo");
  await site.pass(0.2);
  expect(await site.listed()).toEqual(["hardware/fan b", "hardware/supply a,b"]);
  expect(await cli("audit")).toMatch(/problem-accepted.*acceptance-withdrawn|acceptance-withdrawn.*problem-accepted/s);
});

test("the events that announced a fault join its entry, and other events stay", async () => {
  const site = await startSite();
  const { store } = site.runtime;
  const alerts = ["Power supply 2 failed.", "CPU 1 is too hot."].map((message) => ({
    severity: "critical",
    message,
    at: site.clock.now(),
  }));
  await subscribedRecord.change(store, "a", () => ({ machine: "a" }));
  await alertsRecord.change(store, "a", () => ({ machine: "a", alerts }));
  site.readings.a = faulty(part("supply", "PSU2"));
  const naming = async (words) =>
    (await site.entries()).filter(({ what, why }) => `${what} ${why}`.includes(words)).map(({ kind }) => kind);
  await site.pass(5);
  expect(await naming("supply")).toEqual(["bmc-critical"]);
  await site.pass(confirmed);
  expect([await naming("Power supply 2"), await naming("CPU")]).toEqual([["hardware"], ["bmc-critical"]]);
  site.readings.a = healthy;
  await site.pass(65);
  expect(await naming("supply")).toEqual([]);
});

test("taking a faulty part out is no new problem, and neither is a faulty part of a removed machine", async () => {
  const site = await startSite();
  const { ledger, store } = site.runtime;
  await subscribedRecord.change(store, "a", () => ({ machine: "a" }));
  for (const name of ["a", "b"]) site.readings[name] = faulty(part("supply", "PSU2"));
  await site.pass(confirmed);
  const alerts = [{ severity: "critical", message: "Power supply 2 is absent.", at: site.clock.now() }];
  await alertsRecord.change(store, "a", () => ({ machine: "a", alerts }));
  await ledger.change("b", (now) => ({ ...now, want: "off", removed: { run: "r" } }));
  await site.pass(3);
  const ofParts = async () => (await site.entries()).filter(({ parts }) => parts).map(({ id, machines, parts }) => [id, machines, parts]);
  expect(await ofParts()).toEqual([["hardware/supply", ["a"], ["supply"]]]);
  site.readings.a = healthy;
  await site.pass(65);
  expect(await ofParts()).toEqual([]);
});

test("a drive that keeps its machine from serving is listed once", async () => {
  const site = await startSite();
  site.world.machine("a").sickness.begin("dead-disk");
  await site.pass(confirmed);
  expect((await site.entries()).map(({ kind }) => kind)).toEqual(["sick"]);
});

test("the same fault on a thousand machines is one entry", async () => {
  const { ports, runtime } = await startRig({ machines: ["a"] });
  const faults = [{ ...part("supply", "PSU2"), worst: "failed", since: 0, isLasting: true }];
  for (let index = 0; index < 1000; index += 1)
    await partFaultsRecord.change(runtime.store, `m${index}`, () => ({ machine: `m${index}`, faults }));
  const inventory = { has: () => true, machine: () => ports.inventory.machine("a") };
  const [problem, ...others] = await findFaultyParts(runtime, { ...ports, inventory });
  expect([problem.machines.length, problem.why.length < 400, others]).toEqual([1000, true, []]);
});
