import { describe, expect, test } from "vitest";
import { planEvent } from "#events";
import bootstrap from "#functions/install/bootstrap.ts";
import etcdBootstrap from "#functions/install/etcd-bootstrap.ts";
import etcdRestore from "#functions/install/etcd-restore.ts";
import install from "#functions/install/install.ts";
import rebuild from "#functions/install/rebuild.ts";
import machineReboot from "#functions/power/machine-reboot.ts";
import repair from "#functions/repair/repair.ts";
import repairNow from "#functions/repair/repair-now.ts";
import { cluster, controlPlanes, endOf, inService, leftDisarmed, rebuilt } from "../clusters.ts";
import { question } from "../reload.ts";
import { type Rig, shows, startRig } from "../rig.ts";

const minutes = 60_000;
const functions = [bootstrap, install, etcdBootstrap, etcdRestore, machineReboot, rebuild, repair, repairNow];
const voters = ({ world }: Rig) => world.etcd.members.flatMap(({ learner, machine }) => (learner ? [] : machine)).toSorted();
const reboots = ({ world }: Rig) => world.machines().map(({ did }) => did.reboot);
const all = ["cp-01", "cp-02", "cp-03"];

async function agreed(rig: Rig, type: string, data: object = {}): Promise<string> {
  const run = await rig.say(type, data);
  await question(rig, run);
  await rig.answer(run, true);
  return run;
}

describe("a control plane that has given up joining etcd", () => {
  /** All control planes were reset 35 minutes ago. */
  async function reset(options: Partial<Parameters<typeof startRig>[0]> = {}): Promise<Rig> {
    const rig = await startRig({ machines: controlPlanes, etcd: true, functions, ...options });
    await rig.world.snapshots.store("test-old.db", ReadableStream.from([Buffer.from("etcd of revision 7\nwhole")]));
    await rig.clock.sleep(minutes);
    rig.world.etcd.members = [];
    for (const box of rig.world.machines()) box.panic(1000);
    await rig.clock.sleep(35 * minutes);
    expect(rig.world.machines().map((box) => box.up() && box.canRunEtcd())).toEqual([false, false, false]);
    return rig;
  }
  const restore = (rig: Rig) => agreed(rig, "etcd-restore-requested", { machine: "cp-01", snapshot: "test-old.db" });

  test.each(["auto", "ask"] as const)("is rebooted once by a restore, with trust %s", async (trust) => {
    const rig = await reset({ machines: controlPlanes.map((one) => ({ ...one, trust })) });
    const began = rig.clock.now();
    expect((await endOf(rig, await restore(rig))).status).toBe("ok");
    expect([voters(rig), reboots(rig)]).toEqual([all, [0, 1, 1]]);
    expect(rig.clock.now() - began).toBeLessThan(15 * minutes);
    for (const name of all) await inService(rig, name);
  });

  test("that Lightsout may not reboot is waited for until Talos reboots it", async () => {
    const rig = await reset({ machines: controlPlanes.map((one) => (one.name === "cp-02" ? { ...one, trust: "observe" } : one)) });
    expect((await endOf(rig, await restore(rig))).status).toBe("ok");
    expect([voters(rig), reboots(rig)[1]]).toEqual([all, 0]);
  });

  test("that does not come back fails the restore, after the others have joined", async () => {
    const rig = await reset();
    rig.world.machine("cp-02").host.neverBoots = true;
    const { reason, status } = await endOf(rig, await restore(rig));
    expect([status, reason]).toEqual(["failed", expect.stringMatching(/^etcd is running on cp-01, but cp-02 has not become a healthy/)]);
    expect(reboots(rig)[1]).toBe(1);
    expect(voters(rig)).toEqual(["cp-01", "cp-03"]);
  });

  test("is diagnosed, and `repair` reboots it without a warning", async () => {
    const rig = await reset({ watch: ["recovery", "diagnosis"] });
    rig.world.machine("cp-01").system.etcdFailure = undefined;
    rig.world.etcd.begin("cp-01", true);
    await rig.clock.sleep(7 * minutes);
    expect(await rig.ports.diagnoses.of("cp-02")).toMatchObject({
      summary: "etcd has stopped trying to join the cluster",
      next: { command: "lightsout repair cp-02" },
    });
    const run = await rig.say("repair-requested", { machine: "cp-02" });
    await rig.until("it has joined", () => voters(rig).includes("cp-02"), 10 * minutes);
    expect((await endOf(rig, run)).status).toBe("ok");
  });
});

describe("a new cluster", () => {
  const blank = [...controlPlanes, { name: "w-01" }].map((one) => ({ ...one, blank: true }));
  const site = (options: Partial<Parameters<typeof startRig>[0]> = {}) => startRig({ machines: blank, etcd: true, functions, ...options });

  test.each([false, true])("gets all members although downloads are slow; a worker fails: %s", async (fails) => {
    const rig = await site();
    for (const name of all) rig.world.machine(name).system.faults.downloadMs = 19 * minutes;
    rig.world.machine("cp-03").system.faults.installMs = 8 * minutes;
    rig.world.machine("cp-03").host.bootMs = 4 * minutes;
    rig.world.machine("w-01").host.neverBoots = fails;
    expect((await endOf(rig, await agreed(rig, "bootstrap-requested"))).status).toBe(fails ? "failed" : "ok");
    expect([voters(rig), reboots(rig)]).toEqual([all, [0, 1, 0, 0]]);
    expect(rig.world.violations()).toEqual([]);
  });

  test("includes machines without a schematic, and names those without a version", async () => {
    const rig = await site();
    const { configs } = rig.world;
    Object.assign(configs, { has: () => false, versions: (name: string) => (name === "w-01" ? undefined : configs.declared(name)) });
    const run = await rig.say("bootstrap-requested", {});
    expect(await question(rig, run)).toMatch(/from cp-01, cp-02, cp-03\?.*Left out, because talos.version is not set: w-01/);
    await rig.answer(run, true);
    expect((await endOf(rig, run)).status).toBe("ok");
    expect((await rig.journal(run)).at(-1)).toMatchObject({ result: expect.stringContaining("w-01") });
  });

  test("whose control planes have no version is refused with that key", async () => {
    const rig = await site();
    for (const name of all) rig.world.configs.declare(name, undefined);
    expect((await endOf(rig, await rig.say("bootstrap-requested", {}))).reason).toContain("talos.version is not set for cp-01, cp-02");
  });

  test("says only of blank machines that their disks are overwritten", async () => {
    const rig = await site();
    await endOf(rig, await agreed(rig, "install-requested", { machine: "cp-01" }));
    expect(await question(rig, await rig.say("bootstrap-requested", {}))).toMatch(
      /The declared disks of cp-02, cp-03, w-01 will be overwritten. Already installed, and kept: cp-01/,
    );
  });

  test("a control plane that is still installing does not judge the configuration of the next", async () => {
    const rig = await site();
    const first = rig.world.machine("cp-01");
    first.system.faults.downloadMs = 10 * minutes;
    await agreed(rig, "install-requested", { machine: "cp-01" });
    await rig.until("it installs", () => first.system.stage === "installing");
    await rig.clock.sleep(minutes);
    expect((await endOf(rig, await agreed(rig, "install-requested", { machine: "cp-02" }))).status).toBe("ok");
  });

  test.each([
    ["is waited for", false, "ok", ""],
    ["for ever is named", true, "failed", "cp-01 does not report whether etcd runs"],
  ])("a control plane that boots %s", async (_, neverBoots, status, reason) => {
    const rig = await site();
    rig.world.machine("cp-01").host.neverBoots = neverBoots;
    await agreed(rig, "install-requested", { machine: "cp-01" });
    await rig.until("it is on", () => rig.world.machine("cp-01").power() === "on");
    const run = await rig.say("install-requested", { machine: "cp-02" });
    if (!neverBoots) await rig.answer(run, true);
    expect(await endOf(rig, run)).toEqual({ status, reason: expect.stringContaining(reason) });
  });

  test.each([
    ["install-requested", { machine: "cp-01" }],
    ["bootstrap-requested", {}],
  ])("the plan of %s waits for each absent machine once", async (type, data) => {
    const rig = await site();
    const waits: string[] = [];
    for (const { name } of blank) {
      const talos = rig.world.ports.talos.of(name);
      for (const call of ["presence", "version", "status"] as const) {
        const ask = talos[call];
        Object.assign(talos, { [call]: () => rig.clock.sleep(3000).then(() => waits.push(name) && ask()) });
      }
    }
    const began = rig.clock.now();
    const [plan] = await planEvent(rig.runtime, { type, data, origin: "operator", source: "test", actor: "alice" });
    expect(plan?.stops).toBeUndefined();
    expect(waits).toEqual([...new Set(waits)]);
    expect(rig.clock.now() - began).toBeLessThanOrEqual(6000);
  });

  test("is one entry of normal severity until it is created", async () => {
    const rig = await site({ watch: true });
    await rig.clock.sleep(20 * minutes);
    const entries = await rig.runtime.attention.all();
    expect(entries.filter(({ severity }) => severity === "urgent")).toEqual([]);
    expect(entries.filter(({ id }) => /^(no-cluster|off|cluster)/.test(id))).toMatchObject([
      { severity: "normal", commands: ["lightsout bootstrap --plan", "lightsout bootstrap"] },
    ]);
    await endOf(rig, await agreed(rig, "bootstrap-requested"));
    await rig.clock.sleep(5 * minutes);
    expect((await rig.runtime.attention.all()).map(({ id }) => id)).not.toContain("no-cluster");
  });
});

describe("a slow installation", () => {
  test.each([
    { closedWhileInstalling: true, losesAnswers: false, says: "has accepted its configuration, and does not answer yet" },
    { closedWhileInstalling: true, losesAnswers: true, says: "does not answer yet" },
    { closedWhileInstalling: false, losesAnswers: false, says: "downloading and running its installer" },
  ])("is waited for, and says why: %o", async ({ says, losesAnswers, closedWhileInstalling }) => {
    const rig = await cluster();
    const { faults } = rig.box.system;
    Object.assign(faults, { downloadMs: 19 * minutes, installMs: 5 * minutes, closedWhileInstalling });
    const run = await agreed(rig, "rebuild-requested", { machine: "gpu-02" });
    await rig.until("it is wiped", () => rig.box.did.wipe > 0);
    faults.losesAnswers = losesAnswers;
    await shows(rig, run, says);
    expect((await endOf(rig, run)).status).toBe("ok");
    expect(rig.box.did).toMatchObject({ apply: 1, install: 1 });
    await inService(rig);
  });

  test.each(["gpu-02", "cp-02"])("of %s waits for the images of its services", async (machine) => {
    const rig = await cluster();
    rig.world.machine(machine).system.faults.serviceDownloadMs = 19 * minutes;
    const run = await agreed(rig, "rebuild-requested", { machine });
    await shows(rig, run, "is downloading the kubelet");
    expect((await endOf(rig, run)).status).toBe("ok");
  });

  test.each([true, false])("that Talos gives up names the registry and the console; port closed: %s", async (closedWhileInstalling) => {
    const rig = await cluster();
    Object.assign(rig.box.system.faults, { downloadMs: 21 * minutes, closedWhileInstalling });
    expect(await rebuilt(rig)).toMatchObject({ status: "failed", reason: expect.stringMatching(/console.*factory\.talos\.dev/) });
    await leftDisarmed(rig, "console");
  });
});

test("a blank machine beside a running cluster is not urgent", async () => {
  const watch = ["recovery", "power", "diagnosis", "attention"];
  const rig = await startRig({ machines: ["w-01", { name: "w-02", blank: true }], functions, watch });
  await rig.clock.sleep(10 * minutes);
  const entries = (await rig.runtime.attention.all()).filter(({ machines }) => machines.includes("w-02"));
  expect(entries).toMatchObject([{ severity: "normal", what: "w-02: off, and not in the cluster yet" }]);
});
