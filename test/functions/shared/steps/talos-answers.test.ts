import { describe, expect, test } from "vitest";
import etcdBootstrap from "#functions/install/etcd-bootstrap.ts";
import etcdRestore from "#functions/install/etcd-restore.ts";
import install from "#functions/install/install.ts";
import { notStartedCold } from "#functions/upgrade/steps/finish-upgrade.ts";
import upgrade from "#functions/upgrade/upgrade.ts";
import { breakSystem, cluster, endOf, inService, rebuilt, wasUntouched } from "../../clusters.ts";
import type { Rig } from "../../rig.ts";

const machine = "gpu-02";

describe("a configuration that Talos refuses", () => {
  const refuse = ({ world }: Rig) => {
    for (const { system } of world.machines()) system.faults.refusesConfig = "unknown keys";
  };
  const refusedBy = (judge: string) => ({ status: "refused", reason: expect.stringContaining(`${judge} refuses it: unknown keys`) });

  test.each([
    ["the machine itself", "v1.13.9 on gpu-02", () => undefined],
    ["a control plane, if the machine is dead", "v1.13.9 on cp-01", (rig: Rig) => breakSystem(rig)],
    [
      "a control plane that already runs the new release",
      "v1.14.1 on cp-02",
      ({ world }: Rig) => {
        world.configs.declare(machine, { version: "v1.14.0" });
        world.machine("cp-02").system.running = { version: "v1.14.1", schematic: undefined };
      },
    ],
  ])("ends a rebuild before anything is touched, judged by %s", async (_, judge, prepare) => {
    const rig = await cluster({ worker: { disposable: true } });
    refuse(rig);
    await prepare(rig);
    expect(await endOf(rig, await rig.say("rebuild-requested", { machine }))).toEqual(refusedBy(judge));
    wasUntouched(rig.box);
  });

  test("in another release is shown to a person, who may rebuild all the same, also a disposable machine", async () => {
    const rig = await cluster({ worker: { disposable: true } });
    rig.world.configs.declare(machine, { version: "v1.14.0" });
    rig.world.machine("cp-01").system.faults.refusesConfig = "not registered";
    const run = await rig.say("rebuild-requested", { machine });
    await rig.answer(run, true);
    expect((await rig.journal(run)).find((entry) => entry.is === "asked")).toMatchObject({
      ask: expect.stringContaining(
        "No machine with Talos v1.14.0 could check its new configuration. Talos v1.13.9 on cp-01 refuses it: not reg",
      ),
    });
    expect(await rig.ended(run)).toBe("ok");
  });

  test("and that was written while a freeze held the drained machine puts it back into service", async () => {
    const rig = await cluster({ worker: { disposable: true } });
    const { cluster: api } = rig.world.ports;
    const { drain } = api;
    api.drain = (...given) => drain(...given).finally(() => rig.say("freeze-requested", { reason: "wait" }));
    const run = await rig.say("rebuild-requested", { machine });
    await rig.clock.sleep(600_000);
    refuse(rig);
    await rig.say("freeze-released", {});
    expect(await endOf(rig, run)).toEqual(refusedBy(machine));
    expect(rig.box.did).toMatchObject({ drain: 1, off: 0, wipe: 0 });
    await inService(rig);
  });

  test("and that was written while the machine was off stops the wipe", async () => {
    const rig = await cluster({ worker: { disposable: true } });
    const run = await rig.say("rebuild-requested", { machine });
    await rig.until("it is off", () => rig.box.power() === "off");
    refuse(rig);
    expect(await endOf(rig, run)).toEqual(refusedBy("cp-01"));
    expect(rig.box.did.wipe).toBe(0);
  });

  test("ends an installation before a person is asked", async () => {
    const rig = await cluster({ functions: [install], worker: { blank: true } });
    refuse(rig);
    expect(await endOf(rig, await rig.say("install-requested", { machine }))).toEqual(refusedBy("cp-01"));
    wasUntouched(rig.box);
  });
});

describe("a configuration that no machine can check", () => {
  test.each([
    ["no machine runs its release", "v1.14.0", undefined],
    ["only an earlier patch release does not know its keys", "v1.13.10", "unknown keys"],
  ])("needs a person's yes, also for a disposable machine, if %s", async (_, version, refusesConfig) => {
    const rig = await cluster({ worker: { disposable: true } });
    rig.world.configs.declare(machine, { version });
    for (const { system } of rig.world.machines()) system.faults.refusesConfig = refusesConfig;
    const run = await rig.say("rebuild-requested", { machine });
    await rig.clock.sleep(600_000);
    expect((await rig.journal(run)).at(-1)).toMatchObject({
      is: "asked",
      ask: expect.stringContaining(`No machine with Talos ${version}`),
    });
    wasUntouched(rig.box);
  });

  test.each([
    ["stops the wipe if it has changed since Talos accepted it", true, 0],
    ["is installed if Talos has accepted it earlier", false, 1],
  ])("%s", async (_, changes, wipes) => {
    const rig = await cluster({ worker: { disposable: true } });
    const run = await rig.say("rebuild-requested", { machine });
    await rig.until("it is off", () => rig.box.power() === "off");
    for (const { facts, system } of rig.world.machines()) system.faults.silent = facts.role === "control-plane";
    if (changes) rig.world.configs.mistaken.add(machine);
    expect([await rig.ended(run), rig.box.did.wipe]).toEqual([changes ? "refused" : "ok", wipes]);
  });

  test("stops the wipe if another release begins to refuse it after the yes", async () => {
    const rig = await cluster();
    rig.world.configs.declare(machine, { version: "v1.14.0" });
    const ended = rebuilt(rig);
    await rig.until("it is off", () => rig.box.power() === "off");
    rig.world.configs.mistaken.add(machine);
    expect(await ended).toMatchObject({ status: "refused", reason: expect.stringContaining("refuses it: a value is not valid") });
    expect(rig.box.did.wipe).toBe(0);
  });
});

test("a control plane is rebuilt with 1.14, and then checks the configuration of the next one", async () => {
  const rig = await cluster();
  for (const name of ["cp-02", "cp-03"]) rig.world.configs.declare(name, { version: "v1.14.1" });
  expect(await rebuilt(rig, "cp-02")).toMatchObject({ status: "ok" });
  await inService(rig, "cp-02");
  rig.world.configs.mistaken.add("cp-03");
  expect((await endOf(rig, await rig.say("rebuild-requested", { machine: "cp-03" }))).reason).toContain("v1.14.1 on cp-02 refuses it");
});

test("a restore from a snapshot that etcd cannot read fails with Talos's reason, and the next restore works", async () => {
  const rig = await cluster({ functions: [etcdRestore, etcdBootstrap] });
  const { did, system } = rig.world.machine("cp-01");
  await rig.world.snapshots.store("a.db", rig.world.ports.talos.of("cp-01").etcd.snapshot());
  rig.world.etcd.members = [];
  const restore = async (recoveryFails: boolean) => {
    Object.assign(system.faults, { recoveryFails });
    const run = await rig.say("etcd-restore-requested", { machine: "cp-01", snapshot: "a.db" });
    await rig.answer(run, true);
    return endOf(rig, run);
  };
  expect(await restore(true)).toEqual({ status: "failed", reason: expect.stringContaining("error verifying snapshot") });
  expect(await restore(false)).toEqual({ status: "ok", reason: "" });
  expect([did.bootstrap, rig.world.violations()]).toEqual([2, []]);
});

test("a restart through the firmware that somebody's reboot cancels is not repeated, and proves no cold start", async () => {
  const rig = await cluster({ functions: [upgrade] });
  rig.box.system.faults.rebootsTakenOver = true;
  const run = await rig.say("upgrade-requested", { machine, version: "v1.14.0", cold: true });
  expect(await endOf(rig, run)).toEqual({ status: "ok", reason: notStartedCold });
  expect((await rig.journal(run)).flatMap(({ code }) => code ?? [])).toEqual(["installed", "taken-over", "not-cold"]);
  expect(rig.box.did.reboot).toBe(1);
});

test("a fake worker answers once a control plane is back, and a wiped control plane replaces its etcd member", async () => {
  const { box, clock, world } = await cluster();
  const presence = async () => (await world.ports.talos.of(machine).presence()).is;
  for (const one of world.machines()) one.press("off");
  box.press("on", 1000);
  await clock.sleep(600_000);
  expect([box.up(), await presence()]).toEqual([true, "silent"]);
  world.etcd.wiped("cp-03");
  for (const one of world.machines()) one.press("on");
  await clock.sleep(600_000);
  expect([await presence(), world.etcd.members.map(({ lost }) => lost)]).toEqual(["ours", [false, false, false]]);
});

test("a machine whose unattended install has not finished is not taken for installed", async () => {
  const rig = await cluster({ worker: { disposable: true } });
  rig.world.ports.talos.of(machine).unfinishedInstall = async () => ({ phase: "failed", error: "disk is full" });
  const { reason } = await endOf(rig, await rig.say("rebuild-requested", { machine }));
  expect(reason).toContain(`The Talos installer failed on ${machine}: disk is full`);
});
