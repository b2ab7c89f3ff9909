import { describe, expect, test } from "vitest";
import { DeviceError } from "#events";
import type { FakeMachine } from "#functions/testing/mod.ts";
import { cluster, endOf } from "../clusters.ts";
import { questions } from "../reload.ts";
import { minutes } from "../scaling/site.ts";
import { type FedSite, machine, outletOf, pi, server, serves, startFed } from "./outlets/mains-site.ts";

const ok = expect.stringMatching(/^ok/);

function reset(box: FakeMachine): void {
  box.press("off");
  box.press("on", 1000);
}

describe("a hard cycle that is ordered while the API is away", () => {
  const hangs = ({ box }: FedSite) => box.hang();
  const runs = () => undefined;
  const losesPower = ({ box }: FedSite) => box.press("off");

  /** A freeze holds the order back while something happens to the machine. Returns whether the order has cut its power. */
  async function cuts(site: FedSite, meanwhile: (site: FedSite) => unknown): Promise<boolean> {
    const { clock, world } = site;
    world.api.reachable = false;
    await site.say("freeze-requested", { reason: "wait" });
    const run = await site.order("power-cycle", { hard: true });
    await clock.sleep(minutes);
    await meanwhile(site);
    await site.say("freeze-released", {});
    await clock.sleep(5 * minutes);
    world.api.reachable = true;
    expect([await site.result(run), serves(site.box)]).toEqual([ok, true]);
    return site.sent().some((verb) => verb.endsWith("-off"));
  }

  const resetAndBooted = ({ box, clock }: FedSite) => Promise.all([reset(box), clock.sleep(2 * minutes)]);
  const withoutTalos = ({ world: { ports } }: FedSite) => {
    const { of } = ports.talos;
    const denied = new DeviceError("LO_TALOS_REFUSED", { target: machine, operation: "boot id", effect: "none" }, "not authorized");
    Object.assign(ports.talos, { of: (name: string) => ({ ...of(name), bootId: () => Promise.reject(denied) }) });
  };

  test.each([
    ["Talos", pi, [runs], resetAndBooted],
    ["Talos, which was silent", pi, [hangs], resetAndBooted],
    ["signs of life", pi, [withoutTalos, hangs], resetAndBooted],
    ["signs of life of a machine that was off behind its plug", pi, [withoutTalos, losesPower], resetAndBooted],
    ["its BMC", {}, [withoutTalos, runs], resetAndBooted],
    ["its BMC, while it still boots", {}, [hangs], ({ box, clock }: FedSite) => Promise.all([reset(box), clock.sleep(3000)])],
  ] as const)("is fulfilled by a start that is shown by %s", async (_, options, before, meanwhile) => {
    const site = await startFed(options, "outlets" in options ? "drilled" : undefined);
    for (const happen of before) happen(site);
    expect(await cuts(site, meanwhile)).toBe(false);
  });

  test.each([
    ["still hangs", hangs, runs],
    ["still runs", runs, runs],
    ["was only cut off from the network", ({ box }: FedSite) => box.isolate(), ({ box }: FedSite) => box.isolate(false)],
  ])("cuts a machine that %s", async (_, before, meanwhile) => {
    const site = await startFed({});
    before(site);
    expect(await cuts(site, meanwhile)).toBe(true);
  });
});

describe("a machine that is only cut off from the network keeps its storage", () => {
  const unplug = ({ box }: FedSite, index = 0) => {
    outletOf(box, index).feeds = undefined;
    box.host.hasOtherSupply = true;
  };
  const withoutMeters = ({ box }: FedSite) => box.outlets.map((outlet) => Object.assign(outlet, { hasMeter: false }));

  test.each([
    ["its cord was moved from a plug without a meter", pi, [withoutMeters, unplug]],
    [
      "the relay of a plug without a meter is welded",
      pi,
      [withoutMeters, ({ box }: FedSite) => Object.assign(outletOf(box), { welded: true })],
    ],
    ["one of its two cords was moved", { ...pi, outlets: 2 }, [unplug]],
    ["its old plug was switched off", pi, [unplug, ({ box }: FedSite) => outletOf(box).press("off")]],
    ["its BMC is cut off too", server, [withoutMeters, unplug, ({ box }: FedSite) => Object.assign(box.bmc, { silent: true })]],
  ] as const)("if %s", async (_, options, changes) => {
    const site = await startFed(options, "drilled");
    const { box } = site;
    box.volumes = ["pvc-db"];
    for (const change of changes) change(site);
    box.isolate();
    const run = await site.running("node-lost", machine);
    if (options === server || !outletOf(box).isOn()) await site.answer(run, true);
    await site.until("it has mains again", () => site.sent().includes("mains-on"));
    expect([box.did.taint, box.volumes]).toEqual([0, ["pvc-db"]]);
  });

  test("and one that hangs behind a plug without a meter is still brought back", async () => {
    const site = await startFed(pi, "drilled");
    withoutMeters(site);
    expect([await site.result(await site.lose()), site.box.did.taint, serves(site.box)]).toEqual([ok, 0, true]);
  });
});

describe("a yes after a drain covers no pod that has started since", () => {
  const web = { name: "web", owner: "ReplicaSet/web" };
  const notebook = { name: "notebook", irreplaceable: "unmanaged" } as const;
  const uncordons = (box: FakeMachine) => {
    Object.assign(box.node, { unschedulable: false, cordonedBy: undefined });
    box.pods.push(web);
  };
  const cordonsAgain = (box: FakeMachine) => void box.pods.push(web);
  const meanwhile = [
    ["uncordoned the Node", uncordons],
    ["uncordoned it, and cordoned it again", cordonsAgain],
  ] as const;

  /** Says yes, and returns the pods that the machine has when it goes off. */
  async function podsHit({ answer, box, until }: Pick<FedSite, "answer" | "box" | "until">, run: string): Promise<string[]> {
    const [offs, boot] = [box.did.off, box.kernel()];
    await answer(run, true);
    await until("it goes down", () => box.did.off > offs || box.kernel() !== boot);
    return box.pods.map(({ name }) => name);
  }

  describe.each(meanwhile)("somebody has %s", (_, happen) => {
    test.each([
      ["power-off-requested", pi],
      ["power-cycle", pi],
      ["drill-requested", pi],
      ["revive-requested", server],
    ])("%s: cut its mains anyway", async (type, options) => {
      const site = await startFed(options, "drilled");
      site.box.system.faults.silent = true;
      site.box.bmc.silent = true;
      const run = await site.order(type);
      if (!type.startsWith("power")) await site.answer(run, true);
      await site.until("it asks", async () => (await site.summary(run))?.reason.includes("Turn its outlets off anyway?"));
      happen(site.box);
      expect(await podsHit(site, run)).toEqual([]);
    });

    test.each([
      ["power-off-requested", {}],
      ["upgrade-requested", { version: "v1.14.1" }],
    ])("%s: stop the pods that cannot move", async (type, more) => {
      const site = await startFed({});
      site.box.pods.push(notebook);
      const run = await site.order(type, more);
      await site.question(run);
      happen(site.box);
      await site.answer(run, true);
      await site.until("it asks again", async () => (await questions(site, run)).length === 2);
      expect(await podsHit(site, run)).toEqual(["notebook"]);
    });
  });

  test("and is not asked for again while nothing has changed", async () => {
    const site = await startFed({});
    site.box.pods.push(notebook);
    expect([await site.agreed(await site.order("power-off-requested")), site.box.did.drain]).toEqual([ok, 1]);
  });

  test("a pod that tolerates the cordon and always returns does not keep a machine on", async () => {
    const { box, order, result, world } = await startFed({});
    const { drain } = world.ports.cluster;
    world.ports.cluster.drain = (...given) => drain(...given).finally(() => box.pods.push(web));
    expect([await result(await order("power-off-requested")), box.did.drain]).toEqual([ok, 2]);
  });

  test.each([
    [web, "ok", 1],
    [{ ...notebook, name: "other" }, "denied", 0],
  ])("a rebuild drains %o first", async (pod, status, wipe) => {
    const rig = await cluster();
    rig.box.pods.push({ name: "db-0", owner: "StatefulSet/db", blockedBy: "db" });
    const run = await rig.say("rebuild-requested", { machine: "gpu-02" });
    await rig.answer(run, true);
    await rig.until("it asks about its pods", async () => (await questions(rig, run)).length === 2);
    rig.box.pods = [pod];
    await rig.answer(run, true);
    await rig.until("it drains again", () => rig.box.did.drain === 2);
    if (status === "denied") await rig.answer(run, false);
    expect([(await endOf(rig, run)).status, rig.box.did.wipe]).toEqual([status, wipe]);
  });
});
