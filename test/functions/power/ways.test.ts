import { describe, expect, test } from "vitest";
import { wayText } from "#adapters/operator/machines.ts";
import { attestedPowers } from "#adapters/power/attested.ts";
import type { Capability } from "#adapters/power/port.ts";
import { loadFunctions } from "#config/wire/functions.ts";
import { waysOf } from "#functions/shared/rules/ways.ts";
import type { FakeMachineOptions } from "#functions/testing/fakes.ts";
import { lastOf, lost, type Rig, shows, startRig, untouched } from "../rig.ts";
import { minutes, startAsleep, startSite } from "../scaling/site.ts";
import { startCloset } from "../ups/closet.ts";

const machine = "box";
const others = ["a", "b", "c", "d", "e", "f", "g", "h", "i"];

async function rigWith(facts: Omit<FakeMachineOptions, "name">) {
  const rig = await startRig({ machines: [{ name: machine, ...facts }, ...others], functions: await loadFunctions(undefined) });
  const box = rig.world.machine(machine);
  return { rig, box, sent: () => box.writes.map(({ verb }) => verb) };
}

async function drilled(rig: Rig): Promise<void> {
  const run = await rig.say("drill-requested", { machine, forceOff: false });
  await rig.answer(run, true);
  expect(await rig.ended(run)).toBe("ok");
}

describe("a machine with only Wake-on-LAN", () => {
  const wol = { switchedBy: "wol" } as const;

  test("is switched off, on, cycled and drilled through Talos and one wake each, also if it boots slowly", async () => {
    const { box, rig, sent } = await rigWith({ ...wol, bootTime: "5m" });
    box.host.bootMs = 5 * minutes;
    for (const order of ["power-off-requested", "power-on-requested", "power-cycle"])
      expect(await rig.ended(await rig.say(order, { machine })), order).toBe("ok");
    await drilled(rig);
    expect(box.did).toMatchObject({ shutdown: 3, on: 3, taint: 0 });
    expect(sent().filter((verb) => verb === "power-on")).toHaveLength(3);
    expect([box.isReady(), box.node.unschedulable]).toEqual([true, false]);
  });

  test("is woken again if the packets are lost, and a person is asked if it never wakes", async () => {
    const { box, rig, sent } = await rigWith({ ...wol, off: true });
    box.bmc.ignores = 1;
    expect(await rig.ended(await rig.say("power-on-requested", { machine }))).toBe("ok");
    expect(sent()).toEqual(["power-on", "power-on"]);
    box.hang();
    const run = await rig.say("power-on-requested", { machine });
    expect(await rig.ended(run)).toBe("parked");
    expect(await lastOf(rig, run)).toContain("no sign of life");
  });

  test.each([
    ["power-cycle", { hard: true }, "cannot be forced off"],
    ["power-off-requested", {}, "its Talos API is unavailable"],
    ["rebuild-requested", {}, "cannot be rebuilt"],
  ])("refuses %s %j before it is cordoned, if Talos cannot do it", async (order, more, why) => {
    const { box, rig } = await rigWith(wol);
    box.system.faults.silent = true;
    const run = await rig.say(order, { machine, ...more });
    expect(await rig.ended(run)).toBe("refused");
    expect(await lastOf(rig, run)).toContain(why);
    expect(box.did).toEqual(untouched);
  });

  test("that hangs is not shown as off after an order to switch it off", async () => {
    const { box, rig } = await rigWith(wol);
    box.hang();
    const run = await rig.say("power-off-requested", { machine });
    await rig.ended(run);
    expect(await lastOf(rig, run)).toContain("It may be off or hung");
  });

  test("that is lost is cordoned, never tainted, and woken after a person has looked", async () => {
    const { box, rig, sent } = await rigWith(wol);
    const run = await lost(rig, machine);
    await shows(rig, run, "cannot confirm that it is off");
    expect([box.node.unschedulable, sent()]).toEqual([true, []]);
    box.press("off");
    await rig.answer(run, true);
    expect(await rig.ended(run)).toBe("ok");
    expect([box.did.taint, box.node.unschedulable, sent()]).toEqual([0, false, ["power-on"]]);
  });

  test("that was only cut off serves again without an answer, and holds back no other recovery meanwhile", async () => {
    const { box, rig, sent } = await rigWith(wol);
    box.isolate();
    await rig.clock.sleep(minutes);
    await rig.runtime.incidents.open(machine, "seen to go", rig.clock.now());
    const run = await rig.say("node-lost", { machine }, { origin: "external" });
    await shows(rig, run, "can only wake it");
    expect(await rig.ended(await lost(rig, "a"))).toBe("ok");
    box.isolate(false);
    expect(await rig.ended(run)).toBe("ok");
    expect([box.node.unschedulable, sent()]).toEqual([false, []]);
  });

  test("with foundOff: power-on is woken without a question if it is off, and asked about if it hangs", async () => {
    const { box, rig } = await rigWith({ ...wol, foundOff: "power-on" });
    box.press("off");
    expect(await rig.ended(await lost(rig, machine))).toBe("ok");
    await shows(rig, await lost(rig, machine), "Wake-on-LAN did not start it");
    expect(box.did.taint).toBe(0);
  });

  test("is fenced on a person's attestation", async () => {
    const { box, rig } = await rigWith(wol);
    const { power } = rig.world.ports;
    const attestation = (name: string) => rig.runtime.settings.attestation(name, rig.clock.now());
    // A probe of a machine that is off takes three seconds, and two of them do not fit into the gate of the taint.
    const life = () => Promise.reject(new Error("it was probed a second time"));
    Object.assign(power, attestedPowers({ powers: { ...power }, attestation, life, end: async () => undefined }));
    const run = await lost(rig, machine);
    await shows(rig, run, "Wake it now?");
    box.press("off");
    const [since = "", until = ""] = [0, 240 * minutes].map((ms) => new Date(rig.clock.now() + ms).toISOString());
    await rig.runtime.settings.setAttestation(machine, { by: "alice", reason: "I saw it off", since, until });
    await shows(rig, run, "Bring it back?");
    await rig.answer(run, true);
    expect(await rig.ended(run)).toBe("ok");
    expect(box.did).toMatchObject({ taint: 1, untaint: 1 });
  });

  test("and an outlet is cut and fenced like any other after its drill", async () => {
    const { box, rig } = await rigWith({ ...wol, outlets: 1 });
    await drilled(rig);
    expect(await rig.ended(await lost(rig, machine))).toBe("ok");
    expect(box.did.taint).toBe(1);
  });

  test("is upgraded, and comes back in a cold start", async () => {
    const { box, rig } = await rigWith(wol);
    rig.world.configs.declare(machine, { version: "v1.13.10" });
    expect(await rig.ended(await rig.say("upgrade-requested", { machine }))).toBe("ok");
    expect(box.did.upgrade).toBe(1);
    box.press("off");
    await rig.clock.sleep(minutes);
    const run = await rig.say("cold-start-requested", {});
    await rig.answer(run, true);
    expect([await rig.ended(run), box.isReady()]).toEqual(["ok", true]);
  });

  test("sleeps without an alarm, and wakes", async () => {
    const site = await startAsleep({ machines: [{ name: machine, ...wol }] });
    expect([site.on(), await site.attention()]).toEqual([[], []]);
    expect(await site.ended(await site.say("wake-requested", { machine }))).toBe("ok");
    expect(site.on()).toEqual([machine]);
  });

  test("that hangs is reported as lost, not as found off", async () => {
    const site = await startSite({ machines: [{ name: machine, ...wol }, "a", "b"], scale: { min: 3 } });
    await site.clock.sleep(2 * minutes);
    site.world.machine(machine).hang();
    await site.answer(await site.running("node-lost", machine), false);
    await site.clock.sleep(10 * minutes);
    expect((await site.attention()).join()).not.toContain("is off");
    expect((await site.runsOf(machine)).map((run) => run.event.type)).not.toContain("machine-found-off");
  });

  test("that is silent is reported only after the time that a restart may take", async () => {
    const site = await startSite({ machines: [{ name: machine, ...wol }, "a", "b"], scale: { min: 3 } });
    await site.clock.sleep(2 * minutes);
    const box = site.world.machine(machine);
    // Without the cluster, only the power watcher sees the silence.
    site.world.api.reachable = false;
    box.press("off");
    await site.clock.sleep(4 * minutes);
    expect((await site.attention()).join()).not.toContain("unresponsive or off");
    await site.clock.sleep(4 * minutes);
    expect((await site.attention()).join()).toContain("box is unresponsive or off");
  });

  test("is shut down on battery, and woken when mains are back", async () => {
    const closet = await startCloset(wol);
    await closet.report("OB", 6);
    expect(closet.on()).not.toContain("gpu");
    await closet.report("OL", 20);
    expect(closet.acts().filter((act) => act.endsWith(" gpu"))).toEqual(["os-shutdown gpu", "power-on gpu"]);
    expect(closet.on()).toContain("gpu");
  });
});

describe("a machine behind a KVM", () => {
  test("is restarted when it is lost, but not tainted on a dark LED", async () => {
    const { box, rig } = await rigWith({ switchedBy: "kvm" });
    await drilled(rig);
    const run = await lost(rig, machine);
    expect(await rig.ended(run)).toBe("ok");
    expect((await rig.lines(run)).join()).toContain("seems off, but this is not confirmed");
    expect(box.did).toMatchObject({ taint: 0, on: 2 });
  });

  test.each([true, false])("that hangs with a loose LED wire is not reported as switched off (hard: %s)", async (hard) => {
    const { box, rig, sent } = await rigWith({ switchedBy: "kvm" });
    await drilled(rig);
    const before = sent();
    box.bmc.looseLed = true;
    box.hang();
    const run = await rig.say("power-off-requested", { machine, hard });
    await rig.ended(run);
    expect([box.power(), sent()]).toEqual(["on", before]);
    expect(await lastOf(rig, run)).toMatch(
      /this is not confirmed.*LED is dark.*did not see it power off, so it may still be running or hung/,
    );
  });

  test("whose LED goes dark after a hard off only seems off, unlike a machine with a BMC", async () => {
    const { rig } = await rigWith({ switchedBy: "kvm" });
    await drilled(rig);
    const ends: string[] = [];
    for (const machine of ["box", "a"]) {
      const run = await rig.say("power-off-requested", { machine, hard: true });
      expect(await rig.ended(run)).toBe("ok");
      ends.push(await lastOf(rig, run));
    }
    expect(ends).toEqual([expect.stringMatching(/this is not confirmed.*was sent/), expect.not.stringContaining("proves")]);
  });

  test("that hangs with a loose LED wire is not reported as shut down for a battery", async () => {
    const closet = await startCloset({ switchedBy: "kvm" });
    const gpu = closet.world.machine("gpu");
    gpu.bmc.looseLed = true;
    gpu.hang();
    await closet.report("OB", 6);
    expect(JSON.stringify(await closet.store.log.read("journal", ">"))).toContain("may still be running or hung");
  });

  test("whose LED stays dark gets one press, because a second one would switch it off while it starts", async () => {
    const { box, rig, sent } = await rigWith({ switchedBy: "kvm", off: true });
    box.bmc.reads = { state: "unknown", raw: "a loose wire" };
    const run = await rig.say("power-on-requested", { machine });
    expect([await rig.ended(run), sent()]).toEqual(["parked", ["power-on"]]);
    expect(await lastOf(rig, run)).toContain("LED is dark");
  });

  test("that is attested off gets one press too", async () => {
    const { box, rig, sent } = await rigWith({ switchedBy: "kvm", off: true });
    const { power } = rig.world.ports;
    const attestation = async () => ({ by: "alice", reason: "I saw it off", since: "", until: "" });
    Object.assign(power, attestedPowers({ powers: { ...power }, attestation, life: async () => undefined, end: async () => undefined }));
    box.bmc.looseLed = true;
    box.host.bootMs = 4 * minutes;
    expect([await rig.ended(await rig.say("power-on-requested", { machine })), sent(), box.power()]).toEqual([
      "parked",
      ["power-on"],
      "on",
    ]);
  });

  test("is not cut without a drill unless a person agrees", async () => {
    const { rig, sent } = await rigWith({ switchedBy: "kvm" });
    await shows(rig, await lost(rig, machine), "cannot tell whether system 0 is box");
    expect(sent()).toEqual([]);
  });
});

describe("a machine with Intel AMT", () => {
  const can: Capability[] = ["on", "off", "prove-off", "identity", "needs-agent", "resume"];
  const amt = { bmc: { kind: "amt", address: "10.0.20.11", can } };

  test.each([
    ["through Talos", amt, false, "os-shutdown"],
    ["through Intel's agent", { bmc: { ...amt.bmc, can: [...can, "graceful-off" as const] } }, true, "power-off"],
  ])("is shut down %s", async (_, facts, talosSilent, verb) => {
    const { box, rig } = await rigWith(facts);
    box.system.faults.silent = talosSilent;
    const run = await rig.say("power-off-requested", { machine });
    expect([await rig.ended(run), box.power()]).toEqual(["ok", "off"]);
    expect((await rig.lines(run)).join()).toContain(verb);
  });

  test.each(["power-off-requested", "power-cycle"])("without either refuses %s before it is cordoned, and obeys --hard", async (order) => {
    const { box, rig, sent } = await rigWith(amt);
    box.system.faults.silent = true;
    const run = await rig.say(order, { machine });
    expect(await rig.ended(run)).toBe("refused");
    expect(await lastOf(rig, run)).toContain("needs an agent");
    expect(box.did).toEqual(untouched);
    await rig.ended(await rig.say(order, { machine, hard: true }));
    expect(sent()).toContain("force-off");
  });

  test("without either is cut on battery", async () => {
    const closet = await startCloset(amt);
    closet.world.machine("gpu").system.faults.silent = true;
    await closet.report("OB", 6);
    expect(closet.acts().filter((act) => act.endsWith(" gpu"))).toEqual(["force-off gpu"]);
  });

  test("that is suspended does not count as on, so it is woken, and no new boot is demanded of it", async () => {
    const { box, rig, sent } = await rigWith(amt);
    box.bmc.reads = { state: "on", suspended: true, raw: "on, in modern standby" };
    const run = await rig.say("power-on-requested", { machine });
    await rig.clock.sleep(30_000);
    expect(sent()).toEqual(["power-on"]);
    box.bmc.reads = undefined;
    expect(await rig.ended(run)).toBe("ok");
  });
});

describe("a VM", () => {
  test("that its host would restart is shut down through the host", async () => {
    const can: Capability[] = ["on", "off", "graceful-off", "prove-off", "identity", "keeps-on"];
    const { box, rig, sent } = await rigWith({ bmc: { kind: "proxmox", address: "10.0.10.50", can } });
    expect(await rig.ended(await rig.say("power-off-requested", { machine }))).toBe("ok");
    expect([sent(), box.did.shutdown]).toEqual([["power-off"], 0]);
  });

  test("that a backup or a person has halted is not cut", async () => {
    const { box, rig } = await rigWith({});
    box.bmc.activity = { firmwareUpdate: false, busy: "Proxmox has halted it (paused)", raw: "running (paused)" };
    const run = await lost(rig, machine);
    await rig.ended(run);
    expect(await lastOf(rig, run)).toContain("halted it (paused). It was not power-cycled");
    expect(box.did).toEqual(untouched);
  });
});

test("each way says what it can do and prove, and claims no proof that it has not shown", () => {
  const bmc = { kind: "redfish", address: "10.0.10.9", can: ["on", "off", "prove-off", "identity"] } as const;
  const mains = [{ kind: "shelly", name: "shelly 10.0.30.13" }];
  const says = (...given: Parameters<typeof waysOf>) => waysOf(...given).map(wayText);
  expect(says({ bmc, mains }, { can: undefined, outletsProven: false })).toEqual([
    "can power on, force off; cannot confirm the machine's power state; it has not been read yet",
    "can force off; cannot confirm the machine's power state; no drill has verified that it feeds the machine, so turning it off needs approval",
  ]);
  expect(says({ bmc, mains }, { can: bmc.can, outletsProven: true, startsWithMains: true })).toEqual([
    "can power on, force off; confirms power-on, power-off, identity",
    "can power on, force off; confirms power-off",
  ]);
  expect(says({ bmc: { ...bmc, can: ["on"] } }, { can: undefined }).join()).toContain(
    "a lack of response cannot confirm that the machine is off",
  );
  expect(says({ bmc }, { can: [...bmc.can, "needs-agent"] }).join()).toContain("only Talos can shut the machine down");
  expect(says({ bmc }, { can: ["on", "off"] }).join()).toContain("its reading cannot confirm that the machine is off");
});
