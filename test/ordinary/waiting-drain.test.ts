import { expect, test } from "vitest";
import { pinned, type Stack, withLocalVolume, withVolume } from "./apps.ts";
import { minutes, type OrdinaryRig, onCall, tickMs, withRig } from "./rig.ts";

const machines = ["cp-01", "cp-02", "cp-03"];
const withSite = (apps: Stack, play: (rig: OrdinaryRig) => Promise<void>) =>
  withRig({ machines, target: "cp-01", skipsDrill: true, bootMs: minutes, apps: { ...apps, resyncMs: minutes } }, play);

/** Waits until a run asks, or all runs have ended. */
async function nextQuestion({ clock, lightsout }: OrdinaryRig) {
  for (const end = clock.mono() + 60 * minutes; clock.mono() < end; ) {
    await clock.sleep(6 * tickMs);
    const open = (await Array.fromAsync(lightsout.worker.runs.newest())).filter(({ status }) => status !== "finished");
    const asking = open.find(({ status }) => status === "asking");
    if (asking || open.length === 0) return asking;
  }
  throw new Error("the runs neither ask nor end");
}

async function approveUpgrade(rig: OrdinaryRig) {
  for (const machine of machines) rig.world.configs.declare(machine, { version: "v1.13.10" });
  await rig.clock.sleep(2 * tickMs);
  const plan = await rig.type("lightsout upgrade --all --plan");
  await rig.type("lightsout upgrade --all");
  const { reason, run } = await nextQuestion(rig);
  await rig.type(`lightsout approve ${run} --yes`);
  return { plan: plan.out, question: reason };
}

const versions = ({ world }: OrdinaryRig) => world.machines().map(({ system }) => system.running?.version);
const upgraded = machines.map(() => "v1.13.10");

test.for(["rook", "longhorn"])("%s and pinned pods run while a budget blocks, and one approval finishes the rollout", (storage) =>
  withSite({ storage, postgres: "local" }, async (rig) => {
    const { apps } = rig;
    let budget = "single";
    apps.add({ ...withVolume("db", "cp-01"), budget: () => budget }, pinned(withVolume("zigbee", "cp-01")));
    const { plan, question } = await approveUpgrade(rig);
    for (const text of [plan, question]) expect(text).toMatch(/volumes are kept\): default\/Cluster\/pg\.\s.*default\/Deployment\/zigbee/);
    expect((await nextQuestion(rig)).reason).toMatch(/default\/db.*fix the cause.*Override the budget\?/);
    expect([apps.stops, apps.isDegraded()]).toEqual([{}, false]);
    budget = undefined;
    expect([await nextQuestion(rig), versions(rig), apps.down()]).toEqual([undefined, upgraded, []]);
    expect(apps.stops).toMatchObject({ zigbee: 1, "pg-1": 1 });
  }),
);

test("a workload that appears after the plan is asked about, and stays on the phone when the request expires", () =>
  withSite({ storage: "rook", postgres: "local" }, async (rig) => {
    await approveUpgrade(rig);
    rig.apps.add(withLocalVolume("late", "cp-02"));
    expect((await nextQuestion(rig)).reason.match(/default\/[\w-]+/g)).toEqual(["default/late"]);
    expect(rig.apps.down()).toEqual([]);
    await rig.clock.sleep(245 * minutes);
    const open = rig.phones.of(onCall).filter(({ over }) => !over);
    expect(open.flatMap(({ lines, text }) => [text, ...lines]).join("\n")).toMatch(/timed out.*default\/late/);
  }));

test("a single command asks once about a local primary, and evicts Ceph after the approval", () =>
  withSite({ storage: "rook", postgres: "local" }, async (rig) => {
    await rig.type("lightsout power off cp-01");
    const { reason, run } = await nextQuestion(rig);
    expect([reason, rig.apps.stops]).toEqual([expect.stringContaining("still runs: default/pg-1"), {}]);
    await rig.type(`lightsout approve ${run} --yes`);
    expect([await nextQuestion(rig), rig.box.power()]).toEqual([undefined, "off"]);
    expect(rig.box.pods.filter(({ namespace }) => namespace === "rook-ceph")).toEqual([]);
  }));

test.for(["fixed", "overridden"])("pinned pods restart for the wait if a budget refuses only after their eviction, and is %s", (end) =>
  withSite({ storage: "longhorn" }, async (rig) => {
    const { apps, box } = rig;
    const manager = apps.all.get("instance-manager-cp-01");
    apps.add(pinned(withVolume("zigbee", "cp-01")), { ...manager, budget: () => "drain-policy" });
    await rig.clock.sleep(2 * tickMs);
    await rig.type("lightsout power cycle cp-01");
    const { run } = await nextQuestion(rig);
    await rig.clock.sleep(20 * minutes);
    expect([apps.down(), apps.stops, box.node.unschedulable]).toEqual([[], { zigbee: 1 }, true]);
    if (end === "fixed") apps.add(manager);
    else await rig.type(`lightsout approve ${run} --yes`);
    await rig.clock.sleep(11 * minutes);
    expect([await nextQuestion(rig), apps.down(), apps.stops.zigbee, box.writes.at(-1)?.verb]).toEqual([undefined, [], 2, "power-on"]);
  }),
);

test.for(["fixed", "approved"])("Ceph and pinned pods run while a storage gate waits until it is %s", (end) =>
  withSite({ storage: "rook", postgres: "local" }, async (rig) => {
    const { apps, box, world } = rig;
    let sessions = ["an iSCSI session"];
    Object.assign(world.storage, { hasGates: true, held: async () => sessions });
    apps.add(pinned(withVolume("zigbee", "cp-01")));
    await rig.clock.sleep(2 * tickMs);
    await rig.type("lightsout power off cp-01");
    await rig.type(`lightsout approve ${(await nextQuestion(rig)).run} --yes`);
    const { reason, run } = await nextQuestion(rig);
    expect([reason, apps.down()]).toEqual([expect.stringContaining("iSCSI"), []]);
    if (end === "fixed") sessions = [];
    else await rig.type(`lightsout approve ${run} --yes`);
    await rig.clock.sleep(minutes);
    expect([await nextQuestion(rig), box.power()]).toEqual([undefined, "off"]);
    expect(box.pods.filter(({ namespace }) => namespace === "rook-ceph")).toEqual([]);
  }),
);

/** Upgrades cp-01 on a site without BMCs. Another machine dies after the drain, while the installer runs. */
function withLateDeath(dead: string, play: (rig: OrdinaryRig) => Promise<void>) {
  const site = { machines: [...machines, "w-01"], target: "cp-01", bootMs: minutes, machineKeys: () => ({ bmc: undefined }) };
  return withRig({ ...site, skipsDrill: true, apps: { storage: "rook", resyncMs: minutes } }, async (rig) => {
    rig.box.system.faults.installMs = 2 * minutes;
    await rig.type("lightsout upgrade cp-01 --to v1.13.10");
    while (rig.box.did.upgrade === 0) await rig.clock.sleep(tickMs);
    rig.world.machine(dead).feed(false);
    await rig.clock.sleep(6 * minutes);
    await play(rig);
  });
}

test("a drained machine runs Ceph again while a guard waits for another storage machine, also across a restart of Lightsout", () =>
  withLateDeath("cp-02", async ({ apps, box, clock, lightsout, startInstance, world }) => {
    expect([apps.down(), box.did.reboot]).toEqual([["rook-ceph-osd-cp-02", "rook-ceph-mon-cp-02"], 0]);
    lightsout.kill();
    const second = await startInstance("second");
    world.machine("cp-02").host.whenMainsReturn = "on";
    world.machine("cp-02").feed(true);
    await clock.sleep(12 * minutes);
    second.kill();
    expect([box.system.running.version, box.did.upgrade, box.did.reboot]).toEqual(["v1.13.10", 1, 1]);
    expect([apps.down(), world.violations()]).toEqual([[], []]);
  }));

test("the death of a machine without storage does not delay a drained storage machine", () =>
  withLateDeath("w-01", async ({ apps, box }) => {
    expect([box.system.running.version, apps.down(), apps.stops["rook-ceph-osd-cp-01"]]).toEqual(["v1.13.10", [], 1]);
  }));
