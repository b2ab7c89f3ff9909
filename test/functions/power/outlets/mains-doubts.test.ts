import { describe, expect, test } from "vitest";
import { DeviceError } from "#events";
import { minutes } from "../../scaling/site.ts";
import { type FedSite, machine, outletOf, outletsOf, pi, server, serves, startFed, startOnUps } from "./mains-site.ts";

const ok = expect.stringMatching(/^ok/);
const wol = { switchedBy: "wol", outlets: 1 } as const;

describe("outlets that read off", () => {
  test("do not override a slow BMC that reports on, so a machine whose cords were moved is not tainted while it runs", async () => {
    const { box, lose, ports, result, sent } = await startFed(server, "drilled");
    for (const outlet of box.outlets) Object.assign(outlet, { feeds: undefined }).press("off");
    box.bmc.answerMs = 1500;
    expect((await ports.power.of(machine).state()).state).toBe("on");
    box.bmc.answerMs = 0;
    expect([await result(await lose()), sent()]).toEqual([ok, expect.arrayContaining(["force-off"])]);
  });

  test("keep their proof if one reading after the cut is lost", async () => {
    const { box, clock, lose, result, until } = await startFed(pi, "drilled");
    const run = await lose();
    await until("it has no mains", () => !outletOf(box).isOn());
    await clock.sleep(5000);
    outletOf(box).silent = true;
    await clock.sleep(15_000);
    outletOf(box).silent = false;
    expect([await result(run), box.did.taint]).toEqual([ok, 1]);
  });
});

describe("a drill proves no outlets", () => {
  test("that also cut off the cluster's API", async () => {
    const { answer, box, order, ports, result, until, world } = await startFed(pi);
    const run = await order("drill-requested");
    await answer(run, true);
    await until("it has no mains", () => !outletOf(box).isOn());
    world.api.reachable = false;
    await until("it has mains", () => outletOf(box).isOn());
    world.api.reachable = true;
    expect([await result(run), await ports.drills.of(machine)]).toEqual([expect.stringContaining("cluster stopped responding"), undefined]);
  });

  test("that feed nothing, although the BMC misses a request while they are off", async () => {
    const { answer, box, clock, order, result, until } = await startFed(server);
    for (const outlet of box.outlets) outlet.feeds = undefined;
    const run = await order("drill-requested");
    await answer(run, true);
    await until("they are off", () => !outletsOf(box).includes(true));
    box.bmc.silent = true;
    await clock.sleep(40_000);
    box.bmc.silent = false;
    expect(await result(run)).toContain("its BMC kept responding while they were off");
  });
});

describe("a revival", () => {
  const startSilent = async (options = {}) => {
    const site = await startFed({ ...server, ...options });
    site.box.bmc.silent = true;
    return site;
  };
  const untilWaiting = ({ summary, until }: FedSite, run: string, why: string) =>
    until(why, async () => (await summary(run))?.reason?.includes(why));

  test("is named by a power cycle that finds the BMC silent", async () => {
    const { order, result } = await startSilent();
    expect(await result(await order("power-cycle"))).toContain("lightsout revive box");
  });

  test("needs one yes for a machine that has a serial and no uuid in the inventory", async () => {
    const site = await startSilent({ uuid: undefined });
    const { bmc, node } = site.box;
    node.systemUUID = "4c4c4544-0033-4a10-8051-c7c04f5a3277";
    // The watcher reads the identity when a silence ends. It finds the silence of a machine in service within five minutes.
    await site.clock.sleep(5 * minutes);
    Object.assign(bmc, { silent: false, identity: { uuids: [node.systemUUID] } });
    await site.clock.sleep(2 * minutes);
    bmc.silent = true;
    expect(await site.agreed(await site.order("revive-requested"))).toEqual(ok);
  });

  test("is refused for a BMC that rejects the login", async () => {
    const { box, order, result } = await startFed(server);
    const rejected = new DeviceError("LO_BMC_AUTH", { target: machine, operation: "state", effect: "none" }, "wrong password");
    Object.defineProperty(box.bmc, "reads", {
      get() {
        throw rejected;
      },
    });
    expect(await result(await order("revive-requested"))).toMatch(/^refused.*is reachable.*wrong password/);
  });

  async function startWithoutBudget(): Promise<FedSite> {
    const site = await startSilent();
    const { clock, runtime } = site;
    for (const run of ["first", "second"]) await runtime.reservations.reserve(`machine/${machine}`, run, clock.now(), () => true);
    return site;
  }
  const cured = expect.stringMatching(/^refused.*nothing to revive/);

  test("waits for the budget, and ends within minutes when the BMC answers again", async () => {
    const site = await startWithoutBudget();
    const { answer, box, clock, order, sent, summary } = site;
    const run = await order("revive-requested");
    await answer(run, true);
    await untilWaiting(site, run, "lightsout revive box --confirm box");
    box.bmc.silent = false;
    await clock.sleep(3 * minutes);
    expect([(await summary(run))?.reason, sent(), serves(box)]).toEqual([cured, [], true]);
  });

  test("withdraws its question when the BMC answers again", async () => {
    const { box, order, question, result, clock } = await startSilent();
    const run = await order("revive-requested");
    await question(run);
    box.bmc.silent = false;
    await clock.sleep(minutes);
    expect(await result(run)).toEqual(cured);
  });

  test.each([
    ["runs", "drain"],
    ["hangs", "cordon"],
  ] as const)("of a machine that %s sends nothing if the BMC has come back during a freeze", async (condition, last) => {
    const { answer, box, clock, order, result, say, sent, world } = await startSilent();
    const { cluster } = world.ports;
    const work = cluster[last] as (...given: unknown[]) => Promise<unknown>;
    Object.assign(cluster, { [last]: (...given: unknown[]) => work(...given).finally(() => say("freeze-requested", { reason: "lunch" })) });
    if (condition === "hangs") box.hang();
    await clock.sleep(minutes);
    const run = await order("revive-requested");
    await answer(run, true);
    await clock.sleep(5 * minutes);
    box.bmc.silent = false;
    await clock.sleep(minutes);
    await say("freeze-released", {});
    expect([await result(run), sent()]).toEqual([cured, []]);
  });

  test("needs no budget to shut a machine down again that is meant to be off", async () => {
    const { answer, box, clock, order, result, summary } = await startWithoutBudget();
    box.bmc.silent = false;
    await result(await order("power-off-requested"));
    box.bmc.silent = true;
    const run = await order("revive-requested");
    await answer(run, true);
    await clock.sleep(15 * minutes);
    expect([(await summary(run))?.reason, box.did.on, box.power()]).toEqual([ok, 1, "off"]);
  });

  test("waits while the storage needs the machine", async () => {
    const site = await startSilent();
    Object.assign(site.world.storage, { replicated: true, healthy: false });
    const run = await site.order("revive-requested");
    await site.answer(run, true);
    await untilWaiting(site, run, "the storage is not healthy");
    expect([site.sent(), serves(site.box)]).toEqual([[], true]);
  });

  test("does not shut a machine down undrained because the cluster was away for a moment", async () => {
    const { answer, box, clock, order, question, result, sent, world } = await startSilent();
    const run = await order("revive-requested");
    await question(run);
    world.api.reachable = false;
    await answer(run, true);
    await clock.sleep(minutes);
    world.api.reachable = true;
    expect([await result(run), sent(), serves(box)]).toEqual([expect.stringMatching(/^failed/), [], true]);
  });

  test("with --hard cuts a machine that hangs while the cluster is down, and no machine that runs", async () => {
    const { answer, box, order, result, sent, until, world } = await startSilent();
    expect([await result(await order("revive-requested", { hard: true })), sent()]).toEqual([expect.stringContaining("--hard"), []]);
    world.api.reachable = false;
    box.hang();
    const run = await order("revive-requested", { hard: true });
    await answer(run, true);
    await until("it has started again", () => box.did.on === 1);
    world.api.reachable = true;
    expect([await result(run), box.did.off, serves(box)]).toEqual([ok, 1, true]);
  });

  test("shuts a machine down through Talos if that answers again when the cut without it is agreed", async () => {
    const { answer, box, order, result, sent, summary, until } = await startSilent();
    box.system.faults.silent = true;
    const run = await order("revive-requested");
    await answer(run, true);
    await until("the second question", async () => (await summary(run))?.reason?.includes("Turn its outlets off anyway?"));
    box.system.faults.silent = false;
    await answer(run, true);
    expect([await result(run), sent()[0]]).toEqual([ok, "os-shutdown"]);
  });
});

describe("a machine without a BMC", () => {
  test("comes back by its plug if mains returns between its shutdown and the cut", async () => {
    const { box, clock, device, sent, until } = await startOnUps(pi, "drilled");
    device.set("OB");
    await until("it is shut down", () => box.power() === "off");
    device.set("OL");
    await clock.sleep(12 * minutes);
    expect([sent(), serves(box)]).toEqual([["os-shutdown", "mains-off", "mains-on"], true]);
  });

  test("with Wake-on-LAN and a plug loses its mains on battery, and comes back", async () => {
    const { box, clock, device, sent } = await startOnUps(wol, "drilled");
    device.set("OB");
    await clock.sleep(6 * minutes);
    expect(sent()).toEqual(["os-shutdown", "mains-off"]);
    device.set("OL");
    await clock.sleep(10 * minutes);
    expect(serves(box)).toBe(true);
  });

  test("with Wake-on-LAN and a plug sleeps with mains, and is woken by a packet", async () => {
    const { box, order, result, sent } = await startFed({ ...wol, pool: "workers" }, "drilled");
    expect([await result(await order("sleep-requested")), await result(await order("wake-requested"))]).toEqual([ok, ok]);
    expect([sent(), serves(box)]).toEqual([["os-shutdown", "power-on"], true]);
  });

  test("with Wake-on-LAN and a plug is not drained for a shutdown that Talos cannot be asked for", async () => {
    const { box, order, result } = await startFed(wol, "drilled");
    box.system.faults.silent = true;
    expect([await result(await order("power-off-requested")), serves(box)]).toEqual([expect.stringMatching(/^refused.*--hard/), true]);
  });
});
