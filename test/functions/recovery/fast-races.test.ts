import { describe, expect, test } from "vitest";
import { rack } from "../rig.ts";
import { type FastSite, fastSite, name } from "./fast-site.ts";

const off = { state: "off", raw: "Off" } as const;

test.each([24, 27, 30, 33, 36])(
  "a machine that is switched on %i s after its power loss is neither cut nor tainted while it is on",
  async (seconds) => {
    const { box, cuts, pass, rig } = await fastSite({ post: 60 });
    box.press("off");
    box.press("on", seconds * 1000);
    await pass(300);
    expect([cuts(), box.violations, box.isReady(), box.node.taintedAt]).toEqual([0, [], true, undefined]);
    expect(await rig.runtime.incidents.of(name)).toMatchObject({ state: "closed" });
  },
);

test.each([34, 38])("a machine that starts by itself during the detach, %i s after its power loss, serves again", async (seconds) => {
  const { box, cuts, pass, rig } = await fastSite({ post: 60 });
  box.press("off");
  box.press("on", seconds * 1000);
  await pass(300);
  expect([cuts(), box.did.taint, box.node.taintedAt, box.node.unschedulable]).toEqual([0, 1, undefined, false]);
  expect((await rig.runtime.ledger.of(name)).quarantine).toBeUndefined();
});

test.each([28, 30, 32])("a kubelet that returns after %i s, just before the taint, keeps its pods", async (seconds) => {
  const { box, pass, rig } = await fastSite();
  box.bmc.reads = off;
  box.isolate();
  await pass(seconds);
  box.isolate(false);
  await pass(60);
  expect([box.did.taint, box.pods.length, box.node.unschedulable]).toEqual([0, 1, false]);
  expect(await rig.runtime.incidents.of(name)).toMatchObject({ state: "closed" });
});

test("if the same boot returns, the taint and the fast paths end, and you are notified urgently", async () => {
  const { box, failover, pass, recovery, rig, secondsUntil, untilFreed } = await fastSite();
  box.bmc.reads = off;
  box.isolate();
  await untilFreed();
  await pass(60);
  box.isolate(false);
  expect(await secondsUntil("it is untainted", () => box.node.taintedAt === undefined)).toBeLessThan(5);
  expect(await rig.ended(await recovery())).toBe("failed");
  await pass(30);
  const urgent = (await rig.runtime.attention.all()).filter(({ severity }) => severity === "urgent");
  expect(JSON.stringify(urgent)).toContain("two writers");
  expect(await failover()).toEqual({
    hungMs: expect.any(Number),
    text: expect.any(String),
    shorten: [expect.stringContaining("Off while it ran")],
  });
});

test.each(["before", "after"])("no cut comes within the longest kexec, seen %s the drill", async (when) => {
  const { box, cuts, pass, rig, runDrill, untilCut } = await fastSite({ post: 100, isDrilled: when === "after" });
  const { pods } = box;
  // An empty machine is not cut early.
  Object.assign(box, { pods: [], volumes: [] });
  box.panic(0, "kexec");
  await pass(150);
  if (when === "before") await rig.ended(await runDrill());
  box.pods = pods;
  await pass(30);
  box.panic(0, "kexec");
  await pass(150);
  expect(cuts()).toBe(0);
  box.hang();
  expect(await untilCut()).toSatisfy((seconds: number) => seconds > 110 && seconds < 150);
});

const lapses: Record<string, object> = {
  "reports no signal": { bootSignal: undefined },
  "has restarted": { bootSignal: { kind: "counter", bmcStartedAt: 3_600_000 } },
  "does not know the power state": { reads: { state: "unknown", raw: "null" } },
};

test.each(Object.entries(lapses))("a hung machine gets its patience if its BMC %s for a moment", async (_, fault) => {
  const { box, pass, untilCut } = await fastSite();
  const healthy = { ...box.bmc };
  box.hang();
  await pass(25);
  Object.assign(box.bmc, fault);
  await pass(5);
  Object.assign(box.bmc, healthy);
  expect(await untilCut()).toBeGreaterThan(360);
});

describe("between the verdict and the cut", () => {
  const cordoned = async (): Promise<FastSite> => {
    const site = await fastSite();
    site.box.hang();
    await site.rig.until("it is cordoned", () => site.box.node.unschedulable);
    return site;
  };

  test("a watchdog's reset spares the machine", async () => {
    const { box, cuts, pass } = await cordoned();
    box.panic(1000);
    await pass(400);
    expect([cuts(), box.isReady(), box.node.unschedulable]).toEqual([0, true, false]);
  });

  test("a machine that then hangs in its POST gets one cut, after its patience", async () => {
    const { box, cuts, pass, recovery, rig, untilCut } = await cordoned();
    box.panic(1000);
    await pass(30);
    box.hang();
    expect(await untilCut()).toBeGreaterThan(360);
    expect([await rig.ended(await recovery()), cuts(), box.did.taint]).toEqual(["ok", 1, 1]);
  });

  test.each([{ firmwareUpdate: true }, { firmwareUpdate: false, stagedUpdate: "BIOS" }])("an update prevents it: %j", async (update) => {
    const { box, cuts, pass } = await cordoned();
    box.bmc.activity = { ...update, raw: "BIOS" };
    await pass(300);
    expect(cuts()).toBe(0);
  });
});

test("the storm rule counts a lease that is only late", async () => {
  const { box, cuts, pass, rig } = await fastSite({ patience: "60s", written: { patience: "60s" } });
  box.isolate();
  await pass(40);
  rig.world.machine("gpu-03").isolate();
  await pass(200);
  expect(cuts()).toBe(0);
});

test("a machine that has answered since its last lease gets its patience", async () => {
  const { box, cuts, pass } = await fastSite();
  box.sickness.begin("dead-kubelet");
  await pass(30);
  box.hang();
  await pass(200);
  expect(cuts()).toBe(0);
});

test("no lease is late while no other lease is renewed", async () => {
  const { box, pass, rig } = await fastSite();
  // A suspect keeps the controller from resting.
  box.isolate();
  await pass(20);
  for (const other of rig.world.machines()) other.isolate();
  await pass(25);
  expect(rig.ports.history.evidence?.late).toEqual(new Set([name]));
});

test("a signal that was last read in an earlier boot proves no hang", async () => {
  const { box, cuts, pass, rig } = await fastSite();
  box.hang();
  await pass(12);
  await rig.ports.history.evidence?.change(name, ({ baseline, ...record }) => ({
    ...record,
    ...(baseline && { baseline: { ...baseline, bootId: "an earlier boot" } }),
  }));
  await pass(200);
  expect(cuts()).toBe(0);
});

test("an outage of the API discards the evidence", async () => {
  const { box, pass, rig, untilCut } = await fastSite();
  box.hang();
  await pass(20);
  rig.world.api.reachable = false;
  await pass(5);
  rig.world.api.reachable = true;
  expect(await untilCut()).toBeGreaterThan(360);
});

test("a machine that somebody switches on during the question is verified, and keeps its taint until its new boot", async () => {
  const { box, cuts, pass, recovery, rig, untilFreed } = await fastSite();
  box.press("off");
  await untilFreed();
  await pass(60);
  const { length } = box.writes;
  box.press("on");
  await pass(20);
  expect((await rig.summary(await recovery()))?.status).not.toBe("asking");
  expect(box.node.taintedAt).toBeDefined();
  expect(await rig.ended(await recovery())).toBe("ok");
  expect([cuts(), box.writes.length, box.node.taintedAt, box.node.unschedulable]).toEqual([0, length, undefined, false]);
});

test("the question about one machine that is off does not hold back the pods of another", async () => {
  const { box, rig, secondsUntil } = await fastSite({ machines: rack, isDrilled: false });
  const both = [box, rig.world.machine("gpu-03")];
  for (const one of both) one.press("off");
  expect(await secondsUntil("both are tainted", () => both.every(({ did }) => did.taint === 1))).toBeLessThan(90);
});

test("a machine without a drill is not tainted unasked", async () => {
  const { box, pass, recovery, rig } = await fastSite({ drills: true, isDrilled: false });
  box.press("off");
  await pass(400);
  expect([box.did.taint, (await rig.summary(await recovery()))?.status]).toEqual([0, "asking"]);
});

const obstacles: Record<string, (site: FastSite) => unknown> = {
  "the BMC is another machine's": ({ box }) =>
    Object.assign(box.bmc, { identity: { uuids: ["4c4c4544-0033-4a10-8051-c7c04f5a32ff"], serial: "OTHER1" } }),
  "its only pod is bound to it": ({ box }) => Object.assign(box, { pods: [{ name: "db-0", risk: "pinned" }] }),
  "no other machine has the GPUs for its pod": ({ box }) => Object.assign(box, { pods: [{ name: "train-0", risk: "gpu" }] }),
  "all other Nodes are cordoned": ({ rig }) => {
    for (const other of ["gpu-01", "gpu-03"]) rig.world.machine(other).node.unschedulable = true;
  },
  "many machines fail at once": ({ rig }) => rig.world.machine("gpu-03").press("off"),
  "it runs a pet": ({ box }) => box.pods.push({ name: "notebook", irreplaceable: "pet" }),
  "it is on hold": ({ box }) => Object.assign(box.node, { hold: { reason: "fans" } }),
  "its trust is ask": ({ box }) => Object.assign(box.facts, { trust: "ask" }),
  "everything is frozen": ({ rig }) => Object.assign(rig, { stopFile: "STOP" }),
};

describe.each(Object.entries(obstacles))("no fast path is taken if %s", (_, arrange) => {
  test.each(["hang", "power loss"])("after a %s", async (failure) => {
    const site = await fastSite({ post: 60 });
    arrange(site);
    if (failure === "hang") site.box.hang();
    else site.box.press("off");
    await site.pass(150);
    expect([site.cuts(), site.box.did.taint]).toEqual([0, 0]);
  });
});
