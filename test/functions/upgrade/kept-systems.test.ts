import { describe, expect, test } from "vitest";
import type { FakeMachine } from "#functions/testing/mod.ts";
import type { FakeSlot } from "#functions/testing/system.ts";
import { machine, startSite } from "../repair/site.ts";
import { lastOf, type Rig } from "../rig.ts";

const version = "v1.13.10";
const byHand = "b".repeat(64);
const controlPlanes = (count: number, talos = "v1.13.9") =>
  Array.from({ length: count }, (_, at) => ({ name: `cp-0${at + 1}`, role: "control-plane" as const, talos }));

/** Somebody has installed another image, and left the configuration as it was. */
function runs({ system }: FakeMachine, change: Partial<FakeSlot>): void {
  const slot = { ...(system.running as FakeSlot), ...change };
  system.schematics.set(byHand, ["iscsi-tools"]);
  Object.assign(system, { running: slot, slots: { a: slot, b: undefined } });
}

async function question(rig: Rig, run: string): Promise<string> {
  await rig.until("it asks", async () => (await rig.summary(run))?.status === "asking");
  return (await rig.summary(run))?.reason ?? "";
}

describe("an upgrade", () => {
  test("keeps Secure Boot, the platform and a schematic that is not declared, and none of them is drift", async () => {
    const { box, rig } = await startSite();
    const kept = { schematic: byHand, secureBoot: true, platform: "nocloud" };
    runs(box, kept);
    rig.world.configs.declare(machine, { schematic: undefined, version });
    expect(await rig.ended(await rig.say("upgrade-requested", { machine }))).toBe("ok");
    expect(box.system.running).toEqual({ version, ...kept });
    await rig.ended(await rig.say("drift-check-requested", { machine }));
    const drift = await rig.ports.history.drift(machine);
    expect(drift.map(({ of }) => of)).not.toContain("schematic");
    expect(JSON.stringify(drift)).toContain("+ installer: factory.talos.dev/nocloud-installer-secureboot/");
  });

  test("asks before it drops an extension, and again if the machine has changed before the answer", async () => {
    const { box, rig } = await startSite();
    runs(box, { schematic: byHand });
    rig.world.configs.declare(machine, { extensions: [], secureBoot: false });
    const run = await rig.say("upgrade-requested", { machine, version });
    expect(await question(rig, run)).toContain("it loses the extension iscsi-tools");
    runs(box, { secureBoot: true });
    await rig.answer(run, true);
    await rig.clock.sleep(10_000);
    expect(await question(rig, run)).toContain("it loses Secure Boot");
    expect(box.did).toMatchObject({ cordon: 0, upgrade: 0 });
    await rig.answer(run, true);
    expect(await rig.ended(run)).toBe("ok");
  });

  test("installs nothing on a machine that gets Secure Boot during the drain, and lets it serve", async () => {
    const { box, rig, serves } = await startSite();
    box.pods = [{ name: "db-0", irreplaceable: "pet" }];
    const run = await rig.say("upgrade-requested", { machine, version });
    await question(rig, run);
    runs(box, { secureBoot: true });
    await rig.answer(run, true);
    expect(await rig.ended(run)).toBe("refused");
    expect([await lastOf(rig, run), box.did.upgrade, serves()]).toEqual([expect.stringContaining("loses Secure Boot"), 0, true]);
  });

  test("installs a declared installer of the site's own, and is needless afterwards", async () => {
    const { box, rig } = await startSite();
    runs(box, { schematic: undefined });
    rig.world.configs.declare(machine, { installer: "registry.example/rk1:{version}" });
    for (const _ of [1, 2]) expect(await rig.ended(await rig.say("upgrade-requested", { machine, version }))).toBe("ok");
    expect([[...box.system.pulled], box.did.upgrade]).toEqual([[`registry.example/rk1:${version}`], 1]);
  });

  test("of all machines includes one without a declared image only if its Talos has been seen", async () => {
    const { rig } = await startSite({}, ["w-02", { name: "desk", off: true }]);
    Object.assign(rig.world.configs, { has: () => false, versions: () => ({ version }) });
    expect(await question(rig, await rig.say("rollout-requested", { version }))).toContain("Upgrade 2 machines");
  });

  test("is covered by the yes to its rollout for what that has listed, and for no more", async () => {
    const { box, rig } = await startSite();
    const other = rig.world.machine("w-03");
    runs(box, { schematic: undefined });
    const rollout = await rig.say("rollout-requested", { version });
    expect(await question(rig, rollout)).toContain("w-01: its Talos has no schematic");
    runs(other, { schematic: undefined });
    await rig.answer(rollout, true);
    const asking = async () => (await rig.runsOf("w-03")).find(({ status }) => status === "asking");
    await rig.until("the changed machine asks", asking);
    expect([box.did.upgrade, other.did.cordon, (await asking())?.reason]).toEqual([1, 0, expect.stringContaining("no schematic")]);
  });

  test.each([
    ["is found there", false, "ok"],
    ["does not answer there either", true, "failed"],
  ])("of a machine that returns at another address and %s names both", async (_, silent, end) => {
    const { box, rig, serves } = await startSite({ address: "10.0.20.31" }, []);
    const run = await rig.say("upgrade-requested", { machine, version });
    await rig.until("it restarts", () => box.did.reboot === 1 && !box.up());
    box.sickness.begin("new-address");
    box.system.faults.silent = silent;
    expect([await rig.ended(run), serves()]).toEqual([end, !silent]);
    expect(JSON.stringify((await rig.journal(run)).at(-1))).toMatch(/10\.0\.20\.77.*10\.0\.20\.31|10\.0\.20\.31.*10\.0\.20\.77/);
  });
});

describe("one of at most two control planes", () => {
  test.each([
    [1, "v1.13.9", version],
    [2, "v1.13.9", version],
    [2, "v1.12.11", "v1.13.9"],
  ])("is upgraded after a confirmation and a snapshot, and nobody is lost (%i with %s)", async (count, talos, to) => {
    const { pass, rig } = await startSite({}, controlPlanes(count, talos));
    const box = rig.world.machine("cp-01");
    const refused = await rig.say("upgrade-requested", { machine: "cp-01", version: to });
    expect([await rig.ended(refused), await lastOf(rig, refused)]).toEqual(["refused", expect.stringContaining("--confirm cp-01")]);
    box.host.bootMs = 8 * 60_000;
    const run = await rig.say("upgrade-requested", { machine: "cp-01", version: to, confirm: "cp-01", cold: true });
    await rig.until("it is cordoned", () => box.did.cordon === 1);
    expect(rig.world.snapshots.kept.size).toBe(1);
    await rig.until("the API is away", () => rig.world.ports.cluster.nodes().then(() => false, Boolean));
    expect(await rig.ended(run), await lastOf(rig, run)).toBe("ok");
    await pass(15);
    expect([box.system.running?.version, box.node.unschedulable]).toEqual([to, false]);
    for (const { did, name } of rig.world.machines()) {
      expect([did.off, did.taint]).toEqual([0, 0]);
      expect((await rig.runsOf(name)).map((one) => one.function)).not.toContain("node-lost");
    }
    expect((await rig.runtime.attention.all()).filter(({ id }) => !id.startsWith("drift/"))).toEqual([]);
  });

  test("stays as it is if the snapshot breaks off", async () => {
    const { rig } = await startSite({}, controlPlanes(1));
    const box = rig.world.machine("cp-01");
    box.system.faults.snapshotBreaks = true;
    expect(await rig.ended(await rig.say("upgrade-requested", { machine: "cp-01", version, confirm: "cp-01" }))).toBe("failed");
    expect(box.did).toMatchObject({ cordon: 0, upgrade: 0 });
  });

  test("is not switched off by a confirmation alone", async () => {
    const { rig } = await startSite({}, controlPlanes(2));
    expect(await rig.ended(await rig.say("power-off-requested", { machine: "cp-01", confirm: "cp-01" }))).toBe("refused");
  });
});

describe("a rebuild", () => {
  test("of a dead machine keeps what was last seen of it, and says so", async () => {
    const { box, pass, rig } = await startSite();
    const kept = { schematic: byHand, secureBoot: true };
    runs(box, kept);
    rig.world.configs.declare(machine, { schematic: undefined });
    // The system has changed without a boot, so only the next full check sees it.
    await pass(16);
    box.system.unbootable = true;
    box.hang();
    const run = await rig.say("rebuild-requested", { machine });
    expect(await question(rig, run)).toContain(
      `metal-installer-secureboot/${byHand}:v1.13.9 was chosen to match the system that was last seen`,
    );
    await rig.answer(run, true);
    await rig.until("it ends or asks again", async () => {
      const status = (await rig.summary(run))?.status;
      if (status === "asking") await rig.answer(run, true);
      return status === "finished";
    });
    expect([await rig.ended(run), box.did.install, box.system.running], await lastOf(rig, run)).toEqual([
      "ok",
      1,
      { version: "v1.13.9", ...kept },
    ]);
  });

  test("asks what it would remove, also for a disposable machine", async () => {
    const { box, rig } = await startSite({ disposable: true });
    runs(box, { schematic: byHand });
    expect(await question(rig, await rig.say("rebuild-requested", { machine }))).toContain("It may lose the extension iscsi-tools");
  });

  test("is refused for another architecture than the declared one", async () => {
    const { rig } = await startSite();
    rig.world.configs.declare(machine, { arch: "arm64" });
    const run = await rig.say("rebuild-requested", { machine });
    expect([await rig.ended(run), await lastOf(rig, run)]).toEqual(["refused", expect.stringContaining("talos.arch: amd64")]);
  });

  test.each(["ETCD", "EPHEMERAL"])("of a control plane is refused if %s lies on a disk that is not wiped", async (label) => {
    const { rig } = await startSite({}, controlPlanes(3));
    const box = rig.world.machine("cp-02");
    box.system.disks.push({ device: "/dev/sdb", serial: "FAST", size: 1e11, found: [], system: false, volumes: [label] });
    const run = await rig.say("rebuild-requested", { machine: "cp-02" });
    expect(await rig.ended(run)).toBe("refused");
    expect(await lastOf(rig, run)).toMatch(new RegExp(`old etcd data would survive on /dev/sdb .*wipe=.*${label}`));
  });
});
