import { expect, test } from "vitest";
import { menuItems } from "#adapters/chat/port.ts";
import { triggerMistake } from "#config/isolation/function-triggers.ts";
import { commandText, confirmOffCommand } from "#events";
import { defineCommand, defineFunction } from "#functions/mod.ts";
import { startPods } from "#test/ordinary/pods.ts";
import { minutes, onCall, withRig } from "#test/ordinary/rig.ts";
import { startPeople } from "./site.ts";

test("recover starts only for an operator who has just seen the plan", async () => {
  const { lose, pass, phones, world } = await startPeople();
  const machine = world.machine("worker-1");
  expect(await phones.write("kim", "recover worker-1")).toContain("would do nothing");
  await lose();
  expect(await phones.write("vic", "recover")).toContain("worker-1 is down.");
  expect(await phones.write("vic", "recover worker-1")).toContain("needs the role operator");
  expect(await phones.write("kim", "recover worker-1 worker-2")).toContain("Usage");
  expect(await phones.write("kim", "recover nobody")).not.toContain("To start");
  const plan = /Plan for the recovery of worker-1.*Power off.*taint.*Power on.*To start, send: recover worker-1 now$/s;
  expect(await phones.write("kim", "lightsout recover worker-1")).toMatch(plan);
  expect(await phones.write("sam", "recover worker-1 now")).toMatch(plan);
  await pass(11);
  expect(await phones.write("kim", "recover worker-1 now")).toMatch(plan);
  expect(machine.isReady()).toBe(false);

  expect(await phones.write("kim", "Recover worker-1 now")).toMatch(/^recovery of worker-1/);
  await pass(8);
  expect(machine.isReady()).toBe(true);
});

test("the plan of recover warns of a workload under which two machines have failed", async () => {
  const { pass, phones, world } = await startPeople();
  for (const name of ["worker-1", "worker-2"]) {
    world.machine(name).pods = [{ name: `model-${name}`, owner: "Deployment/model", risk: "gpu" }];
    world.machine(name).hang();
    await pass(6);
  }
  expect(await phones.write("kim", "recover worker-2")).toMatch(
    /Warning: default\/Deployment\/model may be crashing .* within \dm.* scale deployment\/model --replicas=0.*To start/s,
  );
});

test("attest needs an operator and the machine's name, and has no effect on a machine that runs", async () => {
  const { clock, phones, settings, world } = await startPeople();
  const pasted = commandText(confirmOffCommand("worker-1"));
  const stored = () => settings.attestation("worker-1", clock.now());
  expect(await phones.write("kim", pasted)).toContain("shows signs of life");
  world.machine("worker-1").press("off");
  for (const words of ["", "off", "worker-1", "worker-1 withdraw", "worker-1 off worker-2", "worker-1 off 1h", "worker-1 off --plan"])
    expect(await phones.write("kim", `attest ${words}`)).toContain("Nothing was done");
  expect(await phones.write("vic", pasted)).toContain("needs the role operator");
  expect(await phones.write("kim", pasted, { ageMs: 180_000 })).toContain("too late");
  expect(await stored()).toBeUndefined();

  for (const text of [pasted, "Attest worker-1 off —reason “it is unplugged”"]) {
    expect(await phones.write("kim", text, { id: text })).toContain("Leave it unplugged");
    expect(await stored()).toMatchObject({ by: "kim", reason: "it is unplugged" });
  }
  expect(await phones.write("kim", pasted, { id: pasted })).toContain("already handled");
});

test("chat alone frees the database of a hung machine without a BMC", () =>
  withRig({ targetKeys: { bmc: undefined } }, async (rig) => {
    const { box, clock, phones } = rig;
    startPods(rig);
    box.hang();
    await clock.sleep(15 * minutes);
    expect(await phones.write(onCall, "recover w-01")).toMatch(/no BMC.*To start/s);
    const offered = phones
      .of(onCall)
      .flatMap(({ lines }) => lines)
      .find((line) => line.startsWith("lightsout attest"));
    box.press("off");
    expect(box.node.taintedAt).toBeUndefined();
    expect(await phones.write(onCall, offered)).toContain("Leave it unplugged");
    await clock.sleep(minutes);
    expect(box.node.taintedAt).toBeDefined();
  }));

test("a site keeps its own commands named recover and attest", async () => {
  const names = ["recover", "attest"];
  const functions = names.map((name) =>
    defineFunction(
      { id: `our-${name}`, apiVersion: 2, on: defineCommand(name, { role: "operator", description: "Ours" }) },
      async () => `our ${name}`,
    ),
  );
  expect(functions.map((spec) => triggerMistake(spec, []))).toEqual([undefined, undefined]);
  const { phones } = await startPeople({ functions });
  for (const name of names) expect(await phones.write("kim", name)).toBe(`our ${name}`);
});

test("the newer built-in commands displace no command from a full menu", () => {
  const own = Array.from({ length: 15 }, (_, index) => ({ name: `own-${index}`, takes: "", does: "Ours" }));
  expect(menuItems(own, 25).slice(-15)).toEqual(own);
});

test("power starts only for an operator who has just seen the plan of the same action", async () => {
  const { pass, phones, world } = await startPeople();
  const machine = world.machine("worker-1");
  expect(await phones.write("vic", "power cycle worker-1")).toContain("needs the role operator");
  for (const words of ["", "cycle", "reset worker-1", "cycle worker-1 worker-2", "off worker-1 --hard"])
    expect(await phones.write("kim", `power ${words}`)).toContain("Nothing was done. Usage: power");
  expect(await phones.write("kim", "power cycle worker-1")).toMatch(/Power off.*Power on.*send: power cycle worker-1 now$/s);
  expect(await phones.write("kim", "power off worker-1 now")).toContain("Nothing was done yet");
  expect(await phones.write("kim", "power cycle worker-1 now")).toMatch(/^power cycle of worker-1/);
  await pass(6);
  expect([machine.did.off, machine.did.on, machine.isReady()]).toEqual([1, 1, true]);
  await phones.write("kim", "power off worker-1 now");
  await pass(3);
  expect(machine.power()).toBe("off");
  for (const text of ["power on worker-1", "power on worker-1 now"]) await phones.write("kim", text);
  await pass(1);
  expect(machine.power()).toBe("on");
});
