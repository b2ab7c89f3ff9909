import { expect, test } from "vitest";
import drill from "#functions/power/drill.ts";
import powerCycle from "#functions/power/power-cycle.ts";
import powerOff from "#functions/power/power-off.ts";
import powerOn from "#functions/power/power-on.ts";
import nodeLost from "#functions/recovery/node-lost.ts";
import type { FakeWorld } from "#functions/testing/mod.ts";
import { machine, tellEverywhere } from "../everywhere.ts";
import { lastOf, lost, type Rig, rack, shows, startRig, untouched } from "../rig.ts";

const minuteMs = 60_000;
const functions = [nodeLost, powerOn, powerOff, powerCycle, drill];

/** Everything is watched, and after two healthy minutes gpu-02 hangs. */
async function hung(): Promise<Rig> {
  const rig = await startRig({ machines: rack, watch: true, functions });
  await rig.clock.sleep(2 * minuteMs);
  rig.world.machine("gpu-02").hang();
  return rig;
}

test("promise 18: the cluster's API stops answering right after the power cut: the machine is on again within minutes, and nothing was tainted", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  box.volumes = ["pvc-1"];
  const run = await lost(rig);
  await rig.until("it is cut", () => box.did.off === 1);
  rig.world.api.reachable = false;
  await rig.clock.sleep(7 * minuteMs);
  expect(box.did).toMatchObject({ off: 1, on: 1, taint: 0 });
  await rig.clock.sleep(3 * 60 * minuteMs);
  rig.world.api.reachable = true;
  expect(await rig.ended(run)).toBe("ok");
  expect(box.did).toMatchObject({ off: 1, on: 1, taint: 0, uncordon: 1 });
});

test("the cluster's API stops answering while the machine is tainted: the machine is on again in time, and the taint is removed when the API answers", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  box.volumes = ["pvc-1"];
  box.host.detachNeverBegins = true;
  const run = await lost(rig);
  await rig.until("it is tainted", () => box.did.taint === 1);
  rig.world.api.reachable = false;
  await rig.clock.sleep(8 * minuteMs);
  expect(box.did).toMatchObject({ off: 1, on: 1 });
  await rig.clock.sleep(60 * minuteMs);
  rig.world.api.reachable = true;
  expect(await rig.ended(run)).toBe("ok");
  expect(box.node).toMatchObject({ unschedulable: false, taintedAt: undefined });
});

for (const [type, awayMs] of [
  ["node-lost", 90 * minuteMs],
  ["power-cycle", 90 * minuteMs],
  ["power-on-requested", 90 * minuteMs],
  ["drill-requested", 20 * minuteMs],
] as const) {
  test(`${type}: a cluster that does not answer for ${awayMs / minuteMs} minutes after the power-on does not fail the run`, async () => {
    const rig = await startRig({ machines: rack, functions });
    const box = rig.world.machine("gpu-02");
    if (type === "power-on-requested") expect(await rig.ended(await rig.say("power-off-requested", { machine: "gpu-02" }))).toBe("ok");
    const run =
      type === "node-lost"
        ? await lost(rig)
        : await rig.say(type, { machine: "gpu-02", ...(type === "drill-requested" && { forceOff: false }) });
    if (type === "drill-requested") await rig.answer(run, true);
    await rig.until("it is switched on", () => box.did.on === 1);
    rig.world.api.reachable = false;
    await rig.clock.sleep(awayMs);
    expect((await rig.summary(run))?.status).toBe("waiting");
    rig.world.api.reachable = true;
    expect(await rig.ended(run)).toBe("ok");
    expect(box.node.unschedulable).toBe(false);
    expect(box.did.on).toBe(1);
  });
}

test("a cluster that never answers again is not waited for without end, and a person is told", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  const run = await lost(rig);
  await rig.until("it is switched on", () => box.did.on === 1);
  rig.world.api.reachable = false;
  expect(await rig.ended(run)).toBe("failed");
  expect(rig.clock.mono()).toBeLessThan(26 * 60 * minuteMs);
  expect((await rig.runtime.ledger.of("gpu-02")).quarantine).toBeDefined();
});

test("time in which the machine could have been seen still counts, however often the cluster stops answering", async () => {
  const rig = await startRig({ machines: rack });
  const box = rig.world.machine("gpu-02");
  box.host.neverBoots = true;
  const run = await lost(rig);
  await rig.until("it is switched on", () => box.did.on === 1);
  for (let flap = 0; flap < 12; flap += 1) {
    rig.world.api.reachable = flap % 2 === 1;
    await rig.clock.sleep(minuteMs);
  }
  expect(await lastOf(rig, run)).toContain("It will not be power-cycled again");
});

/** The API of the current history. */
let api: FakeWorld["api"] | undefined;

tellEverywhere(
  {
    ...{ spec: nodeLost, where: "with a cluster that goes away with the cut", data: { machine }, ends: "on", off: 1, on: 1, looks: 1 },
    prepare({ api: here, machine: of }) {
      api = here;
      const { bmc, hang } = of(machine);
      hang();
      bmc.refuses = () => {
        here.reachable = false;
        return undefined;
      };
    },
    async meanwhile(_worker, _run, clock) {
      const here = api;
      while (here?.reachable) await clock.sleep(minuteMs);
      // It goes away with the power-on once more.
      for (; here; here.reachable = true) await clock.sleep(7 * minuteMs);
    },
  },
  [["honest", "crash"]],
);

test("lists show what still answers on a machine, not the name of the current step", async () => {
  const rig = await startRig({ machines: rack });
  rig.world.machine("gpu-02").host.kubeletAnswers = true;
  const run = await lost(rig);
  await shows(rig, run, "kubelet answers: TLS, CN=gpu-02");
});

test("a dead machine whose Node was deleted is still recovered", async () => {
  const rig = await hung();
  await rig.until("a run begins", async () => (await rig.runsOf("gpu-02")).length > 0);
  const box = rig.world.machine("gpu-02");
  box.node.exists = false;
  await rig.until("it is back", () => box.isReady(), 30 * minuteMs);
  expect(box.did).toMatchObject({ off: 1, on: 1, taint: 0 });
  const [run] = await rig.runsOf("gpu-02");
  expect(await rig.ended(run?.run ?? "")).toBe("ok");
});

test("a machine that was lost while nobody watched: its recovery asks, says why, and a refusal is final", async () => {
  const rig = await hung();
  await rig.runtime.incidents.open("gpu-02", "lost", rig.clock.now(), { doubt: "Lightsout was not watching when it went down" });
  await rig.until("a run begins", async () => (await rig.runsOf("gpu-02")).length > 0);
  const [{ run = "" } = {}] = await rig.runsOf("gpu-02");
  await shows(rig, run, "but Lightsout was not watching when it went down. Recover it?");
  expect(rig.world.machine("gpu-02").did).toEqual(untouched);
  await rig.answer(run, false);
  expect(await rig.ended(run)).toBe("denied");
  await rig.say("freeze-released", {});
  await rig.clock.sleep(2 * 60 * minuteMs);
  expect(await rig.runsOf("gpu-02")).toHaveLength(1);
  expect(rig.world.machine("gpu-02").did).toEqual(untouched);
});

test("a machine that is only partly dead is one entry for a person, and its recovery begins when it is completely dead", async () => {
  const rig = await startRig({ machines: rack, watch: true });
  await rig.clock.sleep(2 * minuteMs);
  const box = rig.world.machine("gpu-02");
  box.host.kubeletAnswers = true;
  box.hang();
  await rig.clock.sleep(4 * 60 * minuteMs);
  expect(await rig.runsOf("gpu-02")).toHaveLength(1);
  expect((await rig.runtime.attention.all()).map(({ what }) => what)).toEqual([
    "gpu-02 is not responding, and no recovery is running: the kubelet is running, but cannot reach the cluster",
  ]);
  expect(box.did).toEqual(untouched);
  box.host.kubeletAnswers = false;
  await rig.until("it is back", () => box.isReady(), 60 * minuteMs);
  await rig.clock.sleep(minuteMs);
  expect(await rig.runtime.attention.all()).toEqual([]);
});

test("an empty machine that is lost while a person holds it is news, and the list says how to release it", async () => {
  const rig = await startRig({ machines: rack, watch: true });
  await rig.clock.sleep(2 * minuteMs);
  const since = new Date(rig.clock.now()).toISOString();
  await rig.runtime.settings.setHold({ scope: "machine", name: "gpu-02", reason: "Anna has it open", by: "anna", since });
  rig.world.machine("gpu-02").hang();
  await rig.clock.sleep(20 * minuteMs);
  const [entry] = await rig.runtime.attention.all();
  expect(entry).toMatchObject({ severity: "news", commands: ["lightsout why gpu-02", "lightsout release gpu-02"] });
  expect(entry?.why).toContain("Anna has it open");
  expect(rig.world.machine("gpu-02").did).toEqual(untouched);
});

test("a recovery takes over from a drill that waits for approval, and hands over no marks", async () => {
  const rig = await startRig({ machines: rack, watch: true, functions });
  await rig.clock.sleep(2 * minuteMs);
  const asking = await rig.say("drill-requested", { machine: "gpu-02" });
  await shows(rig, asking, "Drain gpu-02");
  const box = rig.world.machine("gpu-02");
  box.hang();
  await rig.until("it is back", () => box.did.on === 1 && box.isReady());
  expect(await rig.ended(asking)).toBe("superseded");
});
