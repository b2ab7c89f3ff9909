import { describe, expect, test } from "vitest";
import { type Act, planEvent, powerCycle } from "#events";
import revival from "#functions/recovery/revive.ts";
import { defineFunction, type Ports } from "#functions/shared/define/define.ts";
import { whyLapsed } from "#functions/shared/rules/drill.ts";
import { cutMains } from "#functions/shared/steps/mains.ts";
import { restoreMains } from "#functions/shared/steps/outlets.ts";
import { forceOff, powerOn } from "#functions/shared/steps/power.ts";
import { reboot } from "#functions/shared/steps/talos.ts";
import { lastOf, stalled, startRig } from "../../rig.ts";
import { operatorOf, screenOf } from "../../scaling/operator.ts";
import { minutes } from "../../scaling/site.ts";
import { machine, outletOf, outletsOf, pi, server, serves, startFed, startOnUps } from "./mains-site.ts";

describe("a machine that has only a plug", () => {
  test("is shut down before its plug goes off, comes on again, and is cycled without a question after its drill", async () => {
    const { box, order, result, runtime, sent } = await startFed(pi, "drilled");
    expect(await result(await order("power-off-requested"))).toMatch(/^ok/);
    expect([sent(), box.power(), (await runtime.ledger.of(machine)).quarantine]).toEqual([["os-shutdown", "mains-off"], "off", undefined]);
    expect(await result(await order("power-on-requested"))).toMatch(/^ok/);
    expect(await result(await order("power-cycle", { hard: true }))).toMatch(/^ok/);
    expect([sent().slice(2), serves(box)]).toEqual([["mains-on", "mains-off", "mains-on"], true]);
    expect((await runtime.ledger.of(machine)).left).toBeUndefined();
  });

  test("is fenced and recovered by itself after its drill", async () => {
    const { box, lose, result, sent } = await startFed(pi, "drilled");
    expect(await result(await lose())).toMatch(/^ok/);
    expect([sent().filter((verb) => verb.startsWith("mains")), box.did.taint, serves(box)]).toEqual([["mains-off", "mains-on"], 1, true]);
  });

  test("without a meter, is recovered after its drill but not fenced, and promises no fencing", async () => {
    const site = await startFed({ ...pi, mains: [{ kind: "command", name: "command pdu outlet 1", isUnmetered: true }] }, "drilled");
    const { box, lose, result } = site;
    outletOf(box).hasMeter = false;
    const why = await operatorOf(site).why(machine);
    expect([why.failover, why.ways]).toEqual([
      undefined,
      [expect.objectContaining({ proves: [], limits: [expect.stringContaining("no meter")] })],
    ]);
    expect([await result(await lose()), box.did.taint, serves(box)]).toEqual([expect.stringMatching(/^ok/), 0, true]);
  });

  test("without a drill, asks before it is touched, keeps its storage, and asks a person to press its button if it does not start", async () => {
    const { answer, box, clock, lose, question, result, sent } = await startFed(pi);
    box.host.whenMainsReturn = "off";
    const run = await lose();
    expect(await question(run)).toContain("no drill has shown that box is fed by apc 10.0.3.1 outlet 1 alone");
    expect([sent(), box.node.unschedulable]).toEqual([[], false]);
    await answer(run, true);
    await clock.sleep(10 * minutes);
    expect(await question(run)).toContain("power it on manually");
    box.press("on");
    expect([await result(run), box.did.taint, serves(box)]).toEqual([expect.stringMatching(/^ok/), 0, true]);
  });

  test("passes no drill if it does not start when mains return", async () => {
    const { answer, box, clock, order, ports, question, result } = await startFed(pi);
    box.host.whenMainsReturn = "last";
    const run = await order("drill-requested");
    await answer(run, true);
    await clock.sleep(15 * minutes);
    expect(await question(run)).toContain("power it on manually");
    box.press("on");
    expect(await result(run)).toContain("it did not start when they came on");
    expect([await ports.drills.of(machine), serves(box)]).toEqual([undefined, true]);
  });

  test("loses its proof when another plug has the address, or other outlets are configured", async () => {
    const { box, lose, ports, question, sent } = await startFed(pi, "drilled");
    const drill = { at: "", ...(await ports.drills.of(machine)) } as Parameters<typeof whyLapsed>[1];
    expect(whyLapsed(box.facts, drill, undefined)).toBeUndefined();
    expect(whyLapsed({ ...box.facts, mains: [{ kind: "shelly", name: "shelly new" }] }, drill, undefined)).toContain("are shelly new now");
    outletOf(box).deviceId = "the heater's";
    expect([await question(await lose()), sent()]).toEqual([expect.stringContaining("but is the heater's now"), []]);
  });

  test("is not tainted if its plug's relay is welded, and the plug is no longer trusted", async () => {
    const { attention, box, clock, lose, ports, result } = await startFed(pi, "drilled");
    outletOf(box).welded = true;
    expect(await result(await lose())).toContain("still delivers 180 W: its relay is stuck");
    await clock.sleep(minutes);
    expect([box.did.taint, outletsOf(box), (await ports.drills.of(machine))?.outlets]).toEqual([0, [true], undefined]);
    expect((await attention()).join()).toContain("box is quarantined");
  });

  test("is not tainted if its plug delivered nothing before the cut", async () => {
    const { box, lose, result } = await startFed(pi, "drilled");
    outletOf(box).feeds = undefined;
    expect(await result(await lose())).toContain("It will not be power-cycled again");
    expect([box.did.taint, outletsOf(box)]).toEqual([0, [true]]);
  });

  test("gives another machine its mains back and freezes everything, if the cords were swapped", async () => {
    const { box, lose, other, result, runtime } = await startFed(pi, "drilled");
    outletOf(box).feeds = "other";
    expect(await result(await lose())).toContain("the wrong machine may have lost power");
    expect([box.did.taint, other.power(), (await runtime.settings.freeze())?.by]).toEqual([0, "on", "Lightsout"]);
  });

  test("sleeps without mains only after its drill, and wakes even if its plug is no longer sure that it is off", async () => {
    const { agreed, box, order, result, sent } = await startFed({ ...pi, pool: "workers" });
    expect(await result(await order("sleep-requested"))).toMatch(/^refused.*lightsout drill box/);
    await agreed(await order("drill-requested"));
    sent().length = 0;
    expect([await result(await order("sleep-requested")), outletsOf(box)]).toEqual([expect.stringMatching(/^ok/), [false]]);
    outletOf(box).unsure = true;
    expect([await result(await order("wake-requested")), serves(box)]).toEqual([expect.stringMatching(/^ok/), true]);
    expect(sent()).toEqual(["os-shutdown", "mains-off", "mains-on"]);
  });

  test("comes back in a cold start if its plug stayed off after the blackout", async () => {
    const { agreed, box, say } = await startFed(pi, "drilled");
    outletOf(box).press("off");
    expect([await agreed(await say("cold-start-requested", {})), serves(box)]).toEqual([expect.stringMatching(/^ok/), true]);
  });

  test.each([
    ["loses its mains and gets them back", true, ["os-shutdown", "mains-off", "mains-on"]],
    ["is only shut down if no drill has proven its plug", false, ["os-shutdown"]],
  ])("on battery %s", async (_, drilled, acts) => {
    const { attention, box, clock, device, sent } = await startOnUps(pi, drilled ? "drilled" : undefined);
    device.set("OB");
    await clock.sleep(6 * minutes);
    expect(box.power()).toBe("off");
    device.set("OL");
    await clock.sleep(8 * minutes);
    expect([sent(), serves(box), (await attention()).join().includes("power it on manually")]).toEqual([acts, drilled, !drilled]);
  });

  test("is not cut for a rebuild when its Talos is silent", async () => {
    const { box, order, result, sent } = await startFed({ ...pi, disposable: true }, "drilled");
    box.system.faults.silent = true;
    expect([await result(await order("rebuild-requested")), sent()]).toEqual([
      expect.stringContaining("cannot be rebuilt without a BMC"),
      [],
    ]);
  });

  test("is listed when its plug does not answer", async () => {
    const { attention, box, clock } = await startFed(pi);
    outletOf(box).silent = true;
    await clock.sleep(11 * minutes);
    expect(await attention()).toEqual(["box is not protected by automatic recovery: no response from its outlets"]);
  });
});

describe("a machine with Wake-on-LAN and a plug", () => {
  test("is cut by its plug, and woken if it stays off when mains return", async () => {
    const { box, lose, result, sent } = await startFed({ switchedBy: "wol", outlets: 1 }, "drilled");
    box.host.whenMainsReturn = "off";
    box.bmc.startMs = 0;
    expect([await result(await lose()), box.did.taint, serves(box)]).toEqual([expect.stringMatching(/^ok/), 1, true]);
    expect(sent().filter((verb) => /power|mains|off/.test(verb))).toEqual(["mains-off", "mains-on", "power-on"]);
  });
});

describe("a machine with a BMC and two outlets", () => {
  test("proves its outlets in its drill, also if it stays off when mains return", async () => {
    const { agreed, box, order, ports, sent } = await startFed(server);
    box.host.whenMainsReturn = "off";
    expect(await agreed(await order("drill-requested", { forceOff: false }))).toMatch(/^ok/);
    expect(sent()).toEqual(["os-shutdown", "mains-off", "mains-off", "mains-on", "mains-on", "power-on"]);
    expect(Object.keys((await ports.drills.of(machine))?.outlets ?? {})).toHaveLength(2);
  });

  test.each([
    ["a supply that is not configured", { hasOtherSupply: true }, {}, "its BMC kept responding while they were off"],
    ["a welded relay", {}, { welded: true }, "its relay is stuck"],
    ["an outlet that does not obey", {}, { ignores: 9 }, "could not be turned off"],
  ])("fails its drill with %s, and serves again", async (_, host, outlet, why) => {
    const { agreed, box, order, ports } = await startFed(server);
    Object.assign(box.host, host);
    Object.assign(outletOf(box, 1), outlet);
    expect(await agreed(await order("drill-requested"))).toContain(why);
    expect([await ports.drills.of(machine), outletsOf(box), serves(box)]).toEqual([undefined, [true, true], true]);
  });

  test("is switched by its BMC alone while that answers", async () => {
    const { box, lose, result, sent } = await startFed(server);
    outletOf(box).silent = true;
    expect([await result(await lose()), box.did.taint]).toEqual([expect.stringMatching(/^ok/), 1]);
    expect(sent().filter((verb) => /power|mains|off/.test(verb))).toEqual(["force-off", "power-on"]);
  });

  test("lost with a silent BMC, is fenced by its outlets only after a yes, even with trust auto", async () => {
    const site = await startFed(server, "drilled");
    const { agreed, box, lose, question, runtime, sent } = site;
    box.bmc.silent = true;
    const run = await lose();
    expect([await question(run), sent()]).toEqual([
      expect.stringContaining("its BMC does not answer. Turn its outlets off and on once"),
      [],
    ]);
    expect((await screenOf(site).board()).questions[0]?.steps.map(({ what }) => what).slice(0, 5)).toEqual([
      "Turn off the outlets",
      "Confirm that the power is off",
      "Release pods and volumes, if needed",
      "Turn on the outlets",
      "Set the boot device, if needed",
    ]);
    expect([await agreed(run), box.did.taint, serves(box)]).toEqual([expect.stringMatching(/^ok/), 1, true]);
    expect((await runtime.ledger.of(machine)).revival).toBeUndefined();
  });

  test("lost with a silent BMC whose driver waits for long, asks, and no longer when the BMC answers again", async () => {
    const { box, lose, question, result, sent } = await startFed(server);
    Object.assign(box.bmc, { silent: true, answerMs: 20_000 });
    const run = await lose();
    await question(run);
    Object.assign(box.bmc, { silent: false, answerMs: 0 });
    expect([await result(run), sent().filter((verb) => verb.startsWith("mains"))]).toEqual([expect.stringMatching(/^ok/), []]);
  });

  test("found without mains, asks whether somebody works on it, and keeps its storage if no drill has proven the outlets", async () => {
    const { agreed, box, question, running } = await startFed(server);
    for (const outlet of box.outlets) outlet.press("off");
    const run = await running("node-lost", machine);
    expect(await question(run)).toContain("somebody may be working on it");
    expect([await agreed(run), box.did.taint, serves(box)]).toEqual([expect.stringMatching(/^ok/), 0, true]);
  });
});

describe("the revival of a BMC", () => {
  const startSilent = async (options = {}) => {
    const site = await startFed({ ...server, ...options });
    site.box.bmc.silent = true;
    return site;
  };

  test("is offered, planned and asked for, and drains and shuts down a machine that runs", async () => {
    const { agreed, box, clock, order, runtime, sent } = await startSilent();
    await clock.sleep(11 * minutes);
    expect((await runtime.attention.all()).flatMap(({ commands }) => commands)).toContain("lightsout revive box");
    const [plan] = await planEvent(runtime, { type: "revive-requested", data: { machine }, origin: "operator", source: "test" });
    expect(plan?.steps.filter(({ verdicts }) => verdicts).map(({ what }) => what.split(" ")[0])).toEqual(
      "cordon os-shutdown mains-off mains-off mains-on mains-on power-on".split(" "),
    );
    expect(await agreed(await order("revive-requested"))).toBe("ok: its BMC responds again");
    expect([sent(), box.did.drain, serves(box)]).toEqual([["os-shutdown", "mains-off", "mains-off", "mains-on", "mains-on"], 1, true]);
  });

  test("is not offered again while it waits for approval or for a guard", async () => {
    const { answer, box, clock, order, runtime, say } = await startSilent();
    const offeredLater = async () => {
      await clock.sleep(11 * minutes);
      return (await runtime.attention.all()).flatMap(({ commands }) => commands);
    };
    box.hang();
    await clock.sleep(11 * minutes);
    const run = await order("revive-requested");
    const whileAsking = await offeredLater();
    expect(whileAsking).toContain(`lightsout approve ${run}`);
    expect(whileAsking).not.toContain("lightsout revive box");
    await say("freeze-requested", { reason: "lunch" });
    await answer(run, true);
    expect(await offeredLater()).not.toContain("lightsout revive box");
  });

  test("that does not help asks for a person on site, and is tried again only after the BMC has answered", async () => {
    const { agreed, attention, box, clock, order, result } = await startSilent();
    box.bmc.broken = true;
    expect([await agreed(await order("revive-requested")), serves(box)]).toEqual([
      expect.stringContaining("It needs manual work on site"),
      true,
    ]);
    expect(await result(await order("revive-requested"))).toMatch(/^refused.*needs manual work on site/);
    await clock.sleep(12 * minutes);
    expect(await attention()).toEqual([expect.stringContaining("The BMC of box needs repair on site")]);
    Object.assign(box.bmc, { broken: false, silent: false });
    await clock.sleep(3 * minutes);
    box.bmc.silent = true;
    expect(await agreed(await order("revive-requested"))).toMatch(/^ok/);
  });

  test("leaves a sleeper asleep although its firmware starts it, and it wakes without a question", async () => {
    const { agreed, box, clock, order, result, runtime } = await startFed({ ...server, pool: "workers" });
    await result(await order("sleep-requested"));
    box.bmc.silent = true;
    expect(await agreed(await order("revive-requested"))).toMatch(/^ok/);
    await clock.sleep(3 * minutes);
    expect([box.did.on, box.power(), box.node.exists, (await runtime.ledger.of(machine)).asleep]).toEqual([1, "off", false, true]);
    expect([await result(await order("wake-requested")), serves(box)]).toEqual([expect.stringMatching(/^ok/), true]);
  });

  test("takes over from a recovery whose BMC stopped answering when the machine was off", async () => {
    const { agreed, box, lose, order, summary, until } = await startFed(server);
    const recovery = await lose();
    await until("it is off", () => box.power() === "off");
    box.bmc.ignores = 1;
    await until("the power-on is sent", () => box.writes.at(-1)?.verb === "power-on");
    box.bmc.silent = true;
    await until("it stalls", async () => (await summary(recovery))?.stalled);
    expect([await agreed(await order("revive-requested")), serves(box)]).toEqual([expect.stringMatching(/^ok/), true]);
  });

  test("works for a BMC whose driver waits for minutes before it gives up", async () => {
    const { agreed, box, order } = await startSilent();
    Object.assign(box.bmc, { answerMs: 2 * minutes, broken: true });
    expect([await agreed(await order("revive-requested")), serves(box)]).toEqual([
      expect.stringContaining("It needs manual work on site"),
      true,
    ]);
  });

  test("that a freeze has delayed does not blame its cut for a machine that was lost meanwhile", async () => {
    const { answer, box, clock, order, other, result, say, until } = await startSilent();
    const run = await order("revive-requested");
    await answer(run, true);
    await until("it is shut down", () => box.power() === "off");
    await say("freeze-requested", { reason: "lunch" });
    await say("hold-requested", { scope: "machine", name: "other", reason: "mine" });
    await clock.sleep(3 * minutes);
    other.hang();
    await clock.sleep(3 * minutes);
    await say("freeze-released", {});
    expect(await result(run)).toMatch(/^ok/);
  });

  test("leaves an outlet off that a person had switched off", async () => {
    const { agreed, box, order } = await startSilent();
    outletOf(box).press("off");
    expect([await agreed(await order("revive-requested")), outletsOf(box)]).toEqual([expect.stringMatching(/^ok/), [false, true]]);
  });

  test("gives the machine its other outlet back if one stops answering, and tells a person", async () => {
    const { answer, box, clock, order, summary, until } = await startSilent();
    const run = await order("revive-requested");
    await answer(run, true);
    await until("it has no mains", () => !outletsOf(box).includes(true));
    await clock.sleep(1000);
    outletOf(box).silent = true;
    expect([await stalled({ summary, until }, run), outletsOf(box)]).toEqual([expect.stringContaining("outlet 1"), [false, true]]);
  });

  test("that is cancelled while a machine has no mains tells a person, although the machine is meant to be off", async () => {
    const { answer, attention, box, clock, order, result, say, until } = await startFed(server);
    await result(await order("power-off-requested"));
    box.bmc.silent = true;
    const run = await order("revive-requested");
    await answer(run, true);
    await until("it has no mains", () => !outletsOf(box).includes(true));
    await say("run-cancel-requested", { run });
    await clock.sleep(3 * minutes);
    expect((await attention()).join()).toContain("turned off at its outlets");
    expect([await result(await order("power-on-requested")), serves(box)]).toEqual([expect.stringMatching(/^ok/), true]);
  });

  test("is refused for a BMC that answers, for a held machine, and if etcd needs the machine", async () => {
    const machines = ["box", "cp-2", "cp-3"].map((name) => ({ name, role: "control-plane" as const, ...server }));
    const rig = await startRig({ machines, functions: [revival] });
    const revive = () => rig.say("revive-requested", { machine });
    expect(await rig.ended(await revive())).toBe("refused");
    rig.world.machine(machine).bmc.silent = true;
    const refusal = async () => {
      const run = await revive();
      await rig.ended(run);
      return lastOf(rig, run);
    };
    rig.world.machine("cp-2").hang();
    expect(await refusal()).toContain("etcd could lose quorum");
    await rig.say("hold-requested", { scope: "machine", name: machine, reason: "hands in it" });
    expect([await refusal(), rig.world.machine(machine).writes]).toEqual([expect.stringContaining("hands in it"), []]);
  });
});

describe("a site's own function", () => {
  type Runbook = Parameters<typeof defineFunction<{ machine: string }, keyof Ports>>[1];
  /** Its BMC takes the first request, and is silent from then on. */
  async function run(runbook: Runbook) {
    const uses = ["inventory", "power", "mains", "drills", "os", "cluster", "restrictions", "talos"] as const;
    const acts = ["force-off", "os-reboot", "mains-off", "mains-on", "power-on"] as const;
    const own = defineFunction({ id: "own", on: powerCycle, uses, acts, timeout: "1h" }, runbook);
    const rig = await startRig({ machines: [{ name: machine, ...server }], functions: [own] });
    const box = rig.world.machine(machine);
    Object.assign(box.bmc, { ignores: 1, losesAnswers: true, silentAfterMs: 600_000 });
    return { rig, box, id: await rig.say("power-cycle", { machine }) };
  }
  const optional = (act: Act): Act => ({ ...act, within: "10s" });

  test("promise 21: a function cannot restart a machine through Talos after its BMC has not answered an order", async () => {
    const { box, id, rig } = await run(async ({ ports, step }) => {
      await step.act("off", optional(forceOff(machine, ports)));
      await step.act("restart", reboot(machine, await ports.talos.of(machine).bootId(), "default", ports));
    });
    expect([await rig.ended(id), box.did.reboot]).toEqual(["failed", 0]);
    expect((await rig.summary(id))?.reason).toContain("os-reboot was not sent to box: an earlier force-off got no response");
  });

  test("promise 21: outlets may be switched off after an order without an answer, and on again once they were seen off", async () => {
    const { box, id, rig } = await run(async ({ ports, step }) => {
      await step.act("off", optional(forceOff(machine, ports)));
      await cutMains(machine, step, ports);
      await restoreMains(machine, step, ports);
      await step.act("on", { ...powerOn(machine, ports), patient: true });
    });
    await rig.until("it asks", async () => (await rig.summary(id))?.status === "asking");
    expect(outletsOf(box)).toEqual([true, true]);
    await rig.answer(id, true);
    expect([await rig.ended(id), box.did.off, box.did.on]).toEqual(["ok", 1, 1]);
  });
});
