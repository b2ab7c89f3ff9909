import { expect, test } from "vitest";
import { DeviceError } from "#events";
import { lastOf } from "../rig.ts";
import { alike, minutes, type Site, startAsleep, startSite } from "./site.ts";

const machine = "gpu-1";
type Box = ReturnType<Site["world"]["machine"]>;
const boots = (slot: object) => (box: Box) => Object.assign(box.system.slots, { a: { ...box.system.slots.a, ...slot } });

test.each<[string, (box: Box) => unknown, string]>([
  ["boots another version", boots({ version: "v1.14.0" }), "runs v1.14.0 instead of v1.13.9"],
  ["boots another schematic", boots({ schematic: "other" }), "runs the schematic other"],
  ["never boots", ({ host }) => Object.assign(host, { neverBoots: true }), "did not start in time"],
  ["has a deaf BMC", ({ bmc }) => Object.assign(bmc, { ignores: 99 }), "could not be powered on"],
])("a sleeper that %s is quarantined, and the next one serves", async (_, spoil, why) => {
  const site = await startAsleep({ machines: alike(2) });
  spoil(site.world.machine(machine));
  site.world.workloads.set("train", { replicas: 1, gpus: 1 });
  await site.until("the pod runs", () => site.world.workloads.pending().length === 0);
  expect((await site.runtime.ledger.of(machine)).quarantine?.reason).toContain(why);
  expect([site.world.workloads.running("train"), await site.runtime.incidents.all()]).toEqual([["gpu-2"], []]);
});

test("a sleeper may wake with its old system, or with one that an upgrade has proven on its hardware profile", async () => {
  const site = await startAsleep({ machines: alike(4) });
  for (const { name } of alike(4)) site.world.configs.declare(name, { version: "v1.14.0", profile: name === "gpu-3" ? "other" : "dgx" });
  expect(await site.ended(await site.say("upgrade-requested", { machine }))).toBe("ok");
  for (const name of ["gpu-2", "gpu-3"]) boots({ version: "v1.14.0" })(site.world.machine(name));
  const wake = async (machine: string) => site.ended(await site.say("wake-requested", { machine }));
  expect(await Promise.all(["gpu-2", "gpu-3", "gpu-4"].map(wake))).toEqual(["ok", "failed", "ok"]);
});

test("a sleeper whose kubelet is too old for the API server gets no pods", async () => {
  const site = await startAsleep({ machines: alike(1) });
  site.world.ports.cluster.version = async () => "v1.40.0";
  const run = await site.say("wake-requested", { machine });
  expect([await site.ended(run), site.world.machine(machine).node.unschedulable]).toEqual(["failed", true]);
  expect(await lastOf(site, run)).toContain("too old for the API server v1.40.0");
});

test("a sleeper that somebody switches on serves with its labels, and sleeps again when it is idle", async () => {
  const site = await startSite({ machines: alike(1) });
  const { node, press, writes } = site.world.machine(machine);
  node.labels.team = "vision";
  await site.clock.sleep(15 * minutes);
  press("on");
  await site.clock.sleep(5 * minutes);
  expect(node).toMatchObject({ unschedulable: false, labels: { team: "vision" } });
  expect([(await site.runtime.ledger.of(machine)).want, writes, await site.attention()]).toEqual(["on", [], []]);
  await site.until("it sleeps", () => site.on().length === 0);
});

test("a sleeper that stays in its BIOS is reported and never switched; when it is off again, a wake asks", async () => {
  const site = await startAsleep({ machines: alike(1) });
  const { host, press, writes } = site.world.machine(machine);
  host.neverBoots = true;
  press("on");
  await site.clock.sleep(3 * minutes);
  site.world.workloads.set("train", { replicas: 1, gpus: 1 });
  await site.clock.sleep(20 * minutes);
  expect(await site.attention()).toEqual([expect.stringContaining("supposed to be asleep, but powered on")]);
  press("off");
  await site.clock.sleep(5 * minutes);
  expect([writes, await site.attention()]).toEqual([[], [expect.stringContaining("it was found powered on")]]);
});

test.each(["cancelled", "refused"])("a wake that is %s after it restored the Node leaves no Node behind", async (status) => {
  const site = await startAsleep({ machines: alike(1) });
  const { bmc, node } = site.world.machine(machine);
  bmc.answerMs = 3000;
  const run = await site.say("wake-requested", { machine });
  await site.until("its Node is restored", () => node.exists);
  if (status === "cancelled") await site.say("run-cancel-requested", { run });
  else bmc.log = [{ severity: "warning", message: "Chassis intrusion", opened: true }];
  expect(await site.ended(run)).toBe(status);
  await site.clock.sleep(5 * minutes);
  expect([node.exists, site.wakes(), await site.attention()]).toEqual([false, 0, []]);
});

test("a sleep that is cancelled after the shutdown is completed, and the machine wakes later", async () => {
  const site = await startSite({ machines: alike(1) });
  const { did, node } = site.world.machine(machine);
  const run = await site.running("sleep", machine);
  await site.until("it shuts down", () => did.shutdown === 1);
  await site.say("run-cancel-requested", { run });
  expect(await site.ended(run)).toBe("cancelled");
  await site.until("its Node is deleted", () => !node.exists, 70 * minutes);
  site.world.workloads.set("train", { replicas: 1, gpus: 1 });
  await site.clock.sleep(5 * minutes);
  expect([site.world.workloads.running("train"), await site.runtime.incidents.all()]).toEqual([[machine], []]);
});

test("a sleep that is cancelled before the shutdown returns the machine to service", async () => {
  const site = await startSite({ machines: alike(1) });
  const box = site.world.machine(machine);
  box.volumes = ["pvc-1"];
  const run = await site.running("sleep", machine);
  await site.until("it is cordoned", () => box.node.unschedulable);
  await site.say("run-cancel-requested", { run });
  expect(await site.ended(run)).toBe("cancelled");
  box.volumes = [];
  await site.clock.sleep(20 * minutes);
  expect([site.on(), await site.attention(), box.node.unschedulable]).toEqual([[machine], [], false]);
});

test.each(["on", "state"])("the notification of a failed wake has the error of the BMC's call %s", async (call) => {
  const site = await startAsleep({ machines: alike(1) });
  const power = site.world.ports.power.of(machine);
  const fail = (text: string) => () =>
    Promise.reject(new DeviceError("LO_BMC_REFUSED", { target: machine, operation: call, effect: "none" }, text));
  power.on = () => {
    power[call] = fail("PCI device mapping not found");
    return fail("500")();
  };
  site.world.workloads.set("train", { replicas: 1, gpus: 1 });
  await site.clock.sleep(12 * minutes);
  expect(JSON.stringify(await site.runtime.attention.all())).toContain("PCI device mapping not found");
});
