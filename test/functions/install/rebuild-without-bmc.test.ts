import { expect, test } from "vitest";
import type { FakeMachine, FakeMachineOptions } from "#functions/testing/mod.ts";
import { cluster, controlPlanes, endOf, inService, leftDisarmed, rebuilt, story, wasUntouched } from "../clusters.ts";
import type { Rig } from "../rig.ts";

const machine = "gpu-02";
const desktop = (more: Partial<FakeMachineOptions> = {}) => cluster({ worker: { withoutBmc: true, ...more } });
const request = (rig: Rig, name = machine) => rig.say("rebuild-requested", { machine: name });
const stranger = { uuid: "4c4c4544-0033-4a10-8051-c7c04f5a32ff", serial: "SN-OTHER" };

async function questionOf(rig: Rig, run: string): Promise<string | undefined> {
  await rig.until("it asks", async () => (await rig.summary(run))?.status === "asking");
  return (await rig.journal(run)).findLast((entry) => entry.is === "asked")?.ask;
}

/** Approves a rebuild, and returns its run when Talos has wiped the machine. */
async function wiped(rig: Rig & { box: FakeMachine }): Promise<string> {
  const run = await request(rig);
  await rig.answer(run, true);
  await rig.until("it is wiped", () => rig.box.did.wipe === 1);
  return run;
}

function runVersion({ system }: FakeMachine, version: string): void {
  system.slots.a = { version, schematic: system.running?.schematic };
  system.running = system.slots.a;
}

test.for<[string, Partial<FakeMachineOptions>]>([
  ["no power method", { withoutBmc: true }],
  ["Wake-on-LAN", { switchedBy: "wol" }],
  ["a plug", { withoutBmc: true, outlets: 1 }],
])("a machine with %s is drained, reset and configured, and its power is never switched", async ([, worker]) => {
  const rig = await cluster({ worker });
  rig.world.configs.patches.set(machine, ["sysctl: new"]);
  const { reason, run, status } = await rebuilt(rig);
  expect([status, reason]).toEqual(["ok", ""]);
  expect(rig.box.did).toMatchObject({ drain: 1, reset: 1, wipe: 1, apply: 1, install: 0, on: 0, off: 0 });
  expect([rig.box.writes, rig.box.system.configuration]).toEqual([[], rig.world.configs.text(machine)]);
  const acts = (await story(rig, run)).filter((step) => /^drain$|: [\w-]+$/.test(step));
  expect(acts).toEqual(["cordon: cordon", "drain", "wipe its partitions: os-reset", "hand it its configuration: configure"]);
  await inService(rig);
});

test("it asks even for a disposable machine, and names the risks", async () => {
  const rig = await desktop({ disposable: true });
  const run = await request(rig);
  expect(await questionOf(rig, run)).toBe(
    "Reset gpu-02 (worker) through Talos, wipe EPHEMERAL, STATE on /dev/nvme0n1 (480 GB, serial S-gpu-02), contains gpt, and configure it again? " +
      "Talos is not reinstalled, and stays at v1.13.9. Its address needs a DHCP reservation that works without a bond or VLAN. " +
      "It has no BMC, so if this fails, someone must go to the machine.",
  );
  await rig.answer(run, false);
  await rig.ended(run);
  wasUntouched(rig.box);
});

test("the question names the running settings that the reset would drop", async () => {
  const rig = await desktop();
  rig.box.system.configuration += "encryption: luks2\n";
  expect(await questionOf(rig, await request(rig))).toContain("It loses these running settings: encryption.");
});

test.for(["v1.12.4", "v1.14.1"])("Talos stays at %s, whatever is declared", async (version) => {
  const rig = await desktop();
  runVersion(rig.box, version);
  const run = await request(rig);
  const question = await questionOf(rig, run);
  expect(question).toContain(`stays at ${version}, although v1.13.9 is declared`);
  expect(question).toContain(version === "v1.14.1" ? "wipe CRI, KUBELET, ETCD, LOG, EPHEMERAL, STATE on" : "wipe EPHEMERAL, STATE on");
  await rig.answer(run, true);
  expect(await rig.ended(run)).toBe("ok");
  expect([rig.box.system.running?.version, rig.box.system.configuration]).toEqual([version, rig.world.configs.text(machine, version)]);
});

const runs = (line: string) => (box: FakeMachine) => {
  box.system.configuration += `${line}\n`;
};
const secondDisk = (volumes: string[]) => ({ device: "/dev/sdb", serial: "S-second", size: 1e12, found: [], system: false, volumes });

test.for<[string, (box: FakeMachine, rig: Rig) => unknown, Partial<FakeMachineOptions>?]>([
  ["its Talos API is unavailable", (box) => box.hang()],
  ["its running configuration has static addresses (10.0.0.7)", runs("staticAddress: 10.0.0.7")],
  ["its declared configuration has static addresses", (_, { world }) => world.configs.patches.set(machine, ["staticAddress: 10.0.0.7"])],
  ["sets lockToState for u-data", runs("lockToState: u-data")],
  ["The configuration of gpu-02 is invalid", (_, { world }) => world.configs.mistaken.add(machine)],
  ["a Talos upgrade is unfinished", ({ system }) => Object.assign(system, { upgradePending: true })],
  ["the machine at its address reports uuid", ({ system }) => Object.assign(system.faults, { identity: stranger })],
  ["is not in this cluster", ({ system }) => Object.assign(system.faults, { foreign: true })],
  ["could not be told from other machines", () => undefined, { uuid: undefined, serial: undefined }],
  ["could not be told from other machines", () => undefined, { uuid: undefined, serial: "SN7K3Q01" }],
  [
    "could not be told from other machines",
    (box, { world }) => Object.assign(world.machine("gpu-01").node, { systemUUID: box.facts.uuid }),
    { serial: undefined },
  ],
  ["several EPHEMERAL partitions", ({ system }) => system.disks.push(secondDisk(["EPHEMERAL", "EPHEMERAL"]))],
  ["storage is not healthy", (_, { world }) => Object.assign(world.storage, { replicated: true, healthy: false })],
])("it is refused before the cordon: %s", async ([why, prepare, facts]) => {
  const rig = await desktop(facts);
  prepare(rig.box, rig);
  const run = await request(rig);
  expect(await endOf(rig, run)).toEqual({ status: "refused", reason: expect.stringContaining(why) });
  wasUntouched(rig.box);
});

test.for<[string, (box: FakeMachine) => unknown]>([
  ["static addresses", runs("staticAddress: 10.0.0.7")],
  ["has changed since the approval", (box) => runVersion(box, "v1.13.10")],
  ["the machine at its address reports", ({ system }) => Object.assign(system.faults, { identity: stranger })],
])("a change during the drain stops it, and the machine serves again: %s", async ([why, change]) => {
  const rig = await desktop();
  rig.world.api.drainMs = 60_000;
  const run = await request(rig);
  await rig.answer(run, true);
  await rig.until("it is cordoned", () => rig.box.node.unschedulable);
  change(rig.box);
  expect(await endOf(rig, run)).toEqual({ status: "refused", reason: expect.stringContaining(why) });
  expect([rig.box.did.reset, rig.box.node.unschedulable]).toEqual([0, false]);
});

test.for([
  ["its own identity", stranger],
  ["no identity", { uuid: "00000000-0000-0000-0000-000000000000", serial: "Default string" }],
  ["the same uuid", { serial: "Default string" }],
] as const)("another machine at the address, with %s, never gets the configuration", async ([, identity]) => {
  const rig = await desktop();
  const run = await wiped(rig);
  rig.box.system.faults.identity = identity;
  expect(await endOf(rig, run)).toEqual({ status: "failed", reason: expect.stringContaining("another machine answers at its address") });
  expect(rig.box.did.apply).toBe(0);
  await leftDisarmed(rig, "did not reach maintenance mode");
});

test("a machine that takes the address while the configuration is held back does not get it", async () => {
  const rig = await desktop();
  const run = await wiped(rig);
  rig.stopFile = "/STOP";
  await rig.until("it is in maintenance", async () => (await story(rig, run)).includes("it waits in maintenance"));
  await rig.clock.sleep(60_000);
  rig.box.system.faults.identity = stranger;
  rig.stopFile = undefined;
  expect(await endOf(rig, run)).toEqual({ status: "parked", reason: expect.stringContaining("another machine answers at its address") });
  expect(rig.box.did.apply).toBe(0);
});

test("a machine without a DHCP reservation is reported, and a second rebuild configures it without another wipe", async () => {
  const rig = await desktop();
  rig.box.system.faults.leasedAddress = "10.0.0.199";
  expect(await rebuilt(rig)).toMatchObject({
    status: "failed",
    reason: expect.stringContaining("Check its console and its DHCP reservation"),
  });
  await leftDisarmed(rig, "nothing answers at its address");

  rig.box.system.passingAddress = undefined;
  await rig.say("hold-released", { scope: "machine", name: machine });
  const run = await request(rig);
  expect(await questionOf(rig, run)).toContain("gpu-02 (worker) is in maintenance mode already. Send it its configuration?");
  await rig.answer(run, true);
  expect(await endOf(rig, run)).toEqual({ status: "ok", reason: "" });
  expect(rig.box.did).toMatchObject({ reset: 1, apply: 1, install: 0 });
  await inService(rig);
});

test.for([
  ["STATE", "restarted with a configuration, and not into maintenance mode"],
  [
    "EPHEMERAL",
    "still has old data in EPHEMERAL. Its configuration was not sent. Wipe the data (talosctl -n gpu-02 wipe disk --insecure sdb1)",
  ],
] as const)("a reset that Talos acknowledges, and that leaves %s, is noticed and not repeated", async ([unwipeable, why]) => {
  const rig = await desktop();
  rig.box.system.disks.push(secondDisk(["EPHEMERAL"]));
  rig.box.system.faults.unwipeable = unwipeable;
  expect((await rebuilt(rig)).reason).toContain(why);
  expect(rig.box.did).toMatchObject({ reset: 1, apply: 0 });
  await leftDisarmed(rig, why.slice(0, 30));
});

test("a machine that someone else configures after the wipe is not wiped again", async () => {
  const rig = await desktop();
  const run = await wiped(rig);
  rig.box.install(rig.world.configs.text(machine));
  expect(await endOf(rig, run)).toEqual({ status: "failed", reason: expect.stringContaining("another tool configured it") });
  expect(rig.box.did).toMatchObject({ reset: 1, apply: 0 });
});

test("a configuration that maintenance mode refuses is not sent again", async () => {
  const rig = await desktop();
  const run = await wiped(rig);
  rig.box.system.faults.refusesConfig = "no disks matched the expression";
  expect(await endOf(rig, run)).toEqual({ status: "refused", reason: expect.stringContaining("no disks matched") });
  await leftDisarmed(rig, "no disks matched");
});

const desktops = (count = 3) => cluster({ machines: controlPlanes.slice(0, count).map((one) => ({ ...one, withoutBmc: true })) });

test.for<[string, string, (box: FakeMachine) => unknown]>([
  ["that leads", "leave etcd", () => undefined],
  [
    "with its etcd data on a second disk",
    "leave etcd",
    (box) => {
      runVersion(box, "v1.14.1");
      box.system.disks.push(secondDisk(["ETCD"]));
    },
  ],
  [
    "whose etcd does not start",
    "take its dead member out of etcd",
    (box) => {
      runs("badEtcdFlag: unknown")(box);
      box.panic(0, "kexec");
    },
  ],
])("a control plane %s is out of etcd before the wipe, and joins again", async ([, step, prepare]) => {
  const rig = await desktops();
  const before = rig.world.etcd.of("cp-01")?.id;
  prepare(rig.box);
  await rig.clock.sleep(120_000);
  const { reason, run, status } = await rebuilt(rig, "cp-01");
  expect([status, reason]).toEqual(["ok", ""]);
  expect(await story(rig, run)).toEqual(expect.arrayContaining(["take a snapshot of etcd and verify it", `${step}: etcd-remove-member`]));
  expect(rig.world.etcd.members.filter(({ id, learner, lost }) => id !== before && !learner && !lost)).toHaveLength(3);
  await inService(rig, "cp-01");
});

test("the only control plane is refused, and one of three is not touched while another is down", async () => {
  const alone = await desktops(1);
  expect((await endOf(alone, await request(alone, "cp-01"))).reason).toContain("holds the only copy of etcd");
  const rig = await desktops();
  rig.world.machine("cp-03").hang();
  await rig.clock.sleep(60_000);
  expect((await endOf(rig, await request(rig, "cp-01"))).reason).toContain("etcd could lose quorum");
  wasUntouched(rig.box);
});
