import { describe, expect, test, vi } from "vitest";
import { explainMachine } from "#functions/operator/why.ts";
import drill from "#functions/power/drill.ts";
import powerCycle from "#functions/power/power-cycle.ts";
import endEviction from "#functions/recovery/end-eviction.ts";
import evictEarly from "#functions/recovery/evict-early.ts";
import nodeLost from "#functions/recovery/node-lost.ts";
import { only, startControllers } from "../../controllers.ts";
import { rack, startRig } from "../../rig.ts";
import { measureFailover } from "../../scaling/failover.ts";
import { fastSite } from "../fast-site.ts";
import { failures, goalMs, measureEviction } from "./failover.ts";

const name = "gpu-02";
const functions = [nodeLost, evictEarly, endEviction, powerCycle];
const watch = ["recovery", "late-leases", "storms", "silences", "evictions", "attention"];
const web = { name: "web-0", owner: "ReplicaSet/web" };
const refusal = { service: "kubelet", answered: false, refused: true, seen: "ECONNREFUSED" };

async function start(facts = {}, options = {}) {
  const machines = rack.slice(0, 4).map((one) => ({ name: one, evictAfter: "30s", ...(one === name && facts) }));
  const rig = await startRig({ machines, functions, watch, patience: "5m", ...options });
  const box = rig.world.machine(name);
  box.pods = [web];
  const pass = (seconds) => rig.clock.sleep(seconds * 1000);
  await pass(60);
  const { ports, runtime, worker } = rig;
  const sources = {
    ports,
    runtime,
    runs: worker.runs,
    guardsOver: () => [],
    drills: false,
    arms: undefined,
    frozen: async () => undefined,
  };
  return {
    rig,
    box,
    pass,
    evicted: () => box.pods.flatMap((pod) => (pod.evicted ? pod.name : [])),
    runs: async (id = "evict-early") => (await rig.runsOf(name)).filter((run) => run.function === id),
    kinds: async () => (await runtime.attention.all()).map(({ id }) => id.split("/")[0]),
    why: () => explainMachine(name, sources),
  };
}

test.each(Object.keys(failures))("after a %s, a Deployment's pod is replaced within 40 s", async (failure) => {
  expect(await measureEviction(60_000, failures[failure])).toSatisfy((ms) => ms >= 30_000 && ms <= goalMs);
});

test("a spare wakes for the evicted pod", async () => {
  const { runsMs } = await measureFailover(60_000, failures.hang, false, { evictAfter: "30s" });
  expect(runsMs).toBeLessThanOrEqual(60_000 + 60_000);
});

test("only stateless pods are evicted, without a BMC or a drill, and a machine that returns is uncordoned", async () => {
  const { box, evicted, kinds, pass, runs, why } = await start({ withoutBmc: true }, { drills: true });
  expect((await why()).eviction).toEqual({ afterMs: 30_000, text: "stateless pods are evicted after 30s of silence" });
  const others = [
    { hasClaims: true },
    { hostPath: true },
    { irreplaceable: "pet" },
    { controller: "recreate" },
    { controller: "unreadable" },
    { ofMachine: true },
    { owner: "StatefulSet/db" },
    { owner: "Job/train" },
  ].map((facts, index) => ({ ...web, name: `other-${index}`, ...facts }));
  box.pods = [web, ...others];
  box.isolate();
  await pass(28);
  expect([evicted(), box.node.unschedulable]).toEqual([[], false]);
  await pass(10);
  expect([evicted(), box.node.unschedulable, (await why()).left]).toEqual([["web-0"], true, []]);
  expect((await runs())[0].outcome.result).toMatch(/evicted default\/web-0; left in place: default\/other-0 \(it has a volume claim/);
  await pass(120);
  expect((await why()).answer).toContain("It has no BMC and no outlet, so if it stays unresponsive, you must restart it manually");
  box.isolate(false);
  await pass(15);
  expect([box.node.unschedulable, box.pods, box.writes]).toEqual([false, others, []]);
  await pass(300);
  expect(await kinds()).toEqual([]);
});

describe.each([
  ["it has no evictAfter", { evictAfter: undefined }],
  ["its trust is ask", { trust: "ask" }],
  ["it is declared a pet", { pet: true }],
  ["it is held", {}, ({ rig }) => rig.say("hold-requested", { scope: "machine", name, reason: "cables" })],
  ["the site is frozen", {}, ({ rig }) => rig.say("freeze-requested", { reason: "cables" })],
  ["the STOP file exists", {}, ({ rig }) => Object.assign(rig, { stopFile: "STOP" })],
  ["someone has cordoned it", {}, ({ box }) => Object.assign(box.node, { unschedulable: true })],
  ["kured reboots it", {}, ({ box }) => Object.assign(box.node, { workMarks: ["weave.works/kured-reboot-in-progress"] })],
  ["another machine fails too", {}, ({ rig }) => void rig.clock.sleep(9000).then(() => rig.world.machine("gpu-03").hang())],
  ["all leases stop", {}, ({ rig }) => rig.world.machines().map((one) => one.isolate())],
  ["the API stops answering", {}, ({ rig }) => void rig.clock.sleep(20_000).then(() => Object.assign(rig.world.api, { reachable: false }))],
  ["its kubelet answers", {}, ({ box }) => Object.assign(box.host, { kubeletAnswers: true })],
  ["it refuses connections", {}, ({ rig }) => vi.spyOn(rig.ports.os, "signsOfLife").mockResolvedValue([refusal])],
  ["it has no stateless pod", {}, ({ box }) => Object.assign(box, { pods: [{ ...web, hasClaims: true }] })],
  ["a run restarts it", {}, ({ rig }) => rig.say("power-cycle", { machine: name, hard: true })],
])("if %s", (_, facts, prepare = undefined) => {
  test("nothing is evicted or cordoned", async () => {
    const site = await start(facts);
    await prepare?.(site);
    site.box.isolate();
    await site.pass(90);
    expect([site.evicted(), site.box.node.cordonedBy === "test/evict-early"]).toEqual([[], false]);
    expect((await site.runs()).filter(({ outcome }) => outcome?.code !== "needless")).toEqual([]);
  });
});

test("an announced shutdown evicts nothing, also after Kubernetes has overwritten the announcement", async () => {
  const { box, pass, runs } = await start();
  box.host.sick = "node is shutting down";
  await pass(15);
  box.hang();
  await pass(180);
  expect(await runs()).toEqual([]);
});

test("the time counts from the last answer", async () => {
  const { box, evicted, pass } = await start();
  box.host.kubeletAnswers = true;
  box.hang();
  await pass(60);
  box.host.kubeletAnswers = false;
  await pass(20);
  expect(evicted()).toEqual([]);
  await pass(15);
  expect(evicted()).toEqual(["web-0"]);
});

test("a reload does not restart the time", async () => {
  const { box, evicted, pass, rig } = await start();
  box.hang();
  await pass(20);
  await rig.stopControllers();
  const stop = await startControllers(rig, { adapt: only(watch) });
  await pass(18);
  await stop();
  expect(evicted()).toEqual(["web-0"]);
});

test("a disruption budget is respected, and asked again", async () => {
  const { box, evicted, pass, runs } = await start();
  const second = { ...web, name: "web-1", blockedBy: "web" };
  box.pods = [web, second, { ...web, name: "web-2", blockedBy: "strict" }];
  box.hang();
  await pass(60);
  expect(evicted()).toEqual(["web-0"]);
  second.blockedBy = undefined;
  await pass(10);
  expect(evicted()).toEqual(["web-0", "web-1"]);
  box.pods = box.pods.map((pod) => ({ ...pod, toleratesOutOfService: true }));
  await pass(300);
  expect((await runs())[0].outcome.result).toMatch(/evicted default\/web-0.*default\/web-1; not evicted: default\/web-2/);
});

test("a refused eviction is not retried after the lease is renewed", async () => {
  const { box, pass, runs } = await start();
  const pod = { ...web, blockedBy: "web" };
  box.pods = [pod];
  box.isolate();
  await pass(38);
  box.isolate(false);
  pod.blockedBy = undefined;
  await pass(20);
  expect([box.pods, (await runs())[0].outcome.result]).toEqual([[pod], expect.stringContaining("it has renewed its lease")]);
});

test("nothing is evicted during the startup delay", async () => {
  const { box, evicted, pass, rig } = await start();
  await rig.restart({ config: { grace: "2m" } });
  rig.world.api.reachable = false;
  await pass(30);
  rig.world.api.reachable = true;
  await pass(20);
  box.hang();
  await pass(90);
  expect(evicted()).toEqual([]);
  await pass(30);
  expect(evicted()).toEqual(["web-0"]);
});

test("nothing is evicted during the cooldown after a mass failure", async () => {
  const { box, evicted, pass, rig, why } = await start();
  for (const isCutOff of [true, false]) {
    for (const other of ["gpu-03", "gpu-04"]) rig.world.machine(other).isolate(isCutOff);
    await pass(70);
  }
  box.hang();
  await pass(60);
  expect([evicted(), (await why()).eviction.obstacle]).toEqual([[], "too many machines stopped responding at once"]);
});

test("the recovery keeps its time, takes the cordon over, and removes it only after the checks", async () => {
  const play = async (facts) => {
    const { box, rig, secondsUntil, untilCut } = await fastSite({
      post: 30,
      facts,
      functions: [...functions, drill],
      watch: [...watch, "boot-signals"],
    });
    box.pods.push(web);
    box.hang();
    const cut = await untilCut();
    const wasEvicted = box.pods.some(({ evicted }) => evicted);
    const back = await secondsUntil("it is uncordoned", () => !box.node.unschedulable);
    return { times: [cut, back], wasEvicted, ran: (await rig.runsOf(name)).map((run) => run.function) };
  };
  const [without, early] = [await play({}), await play({ evictAfter: "30s" })];
  expect(early).toEqual({ times: without.times, wasEvicted: true, ran: ["drill", "evict-early", "node-lost"] });
});

test("a recovery that already waits does not delay the eviction", async () => {
  const { box, evicted, pass, runs } = await start({ evictAfter: "2m" });
  box.hang();
  await pass(115);
  expect([evicted(), (await runs("node-lost")).length]).toEqual([[], 1]);
  await pass(10);
  expect(evicted()).toEqual(["web-0"]);
});

test("a hold keeps the cordon until its release, and a person's cordon stays", async () => {
  const { box, pass, rig } = await start();
  const flap = async (meanwhile) => {
    box.pods = [web];
    box.isolate();
    await pass(38);
    expect(box.node.cordonedBy).toBe("test/evict-early");
    await meanwhile();
    box.isolate(false);
    await pass(60);
    expect(box.node.unschedulable).toBe(true);
  };
  await flap(() => rig.say("hold-requested", { scope: "machine", name, reason: "cables" }));
  await rig.say("hold-released", { scope: "machine", name });
  await pass(15);
  expect(box.node.unschedulable).toBe(false);
  await flap(() => Object.assign(box.node, { cordonedBy: undefined }));
});

test("the cordon ends after a restart of the controllers", async () => {
  const { box, pass, rig } = await start();
  box.isolate();
  await pass(38);
  await rig.stopControllers();
  box.isolate(false);
  await pass(20);
  expect(box.node.unschedulable).toBe(true);
  const stop = await startControllers(rig, { adapt: only(["recovery", "evictions"]) });
  await pass(5);
  await stop();
  expect(box.node.unschedulable).toBe(false);
});

test("a cordon that cannot be removed is reported, and tried again", async () => {
  const { box, kinds, pass, rig } = await start();
  const uncordon = vi.spyOn(rig.ports.cluster, "uncordon").mockRejectedValue(new Error("denied by a webhook"));
  box.isolate();
  await pass(38);
  box.isolate(false);
  await pass(240);
  expect(await kinds()).toEqual(["cordon"]);
  uncordon.mockRestore();
  await pass(150);
  expect([box.node.unschedulable, await kinds()]).toEqual([false, []]);
});

test("a link that flaps moves pods three times a day, and is reported", async () => {
  const { box, kinds, pass, why } = await start();
  for (let flap = 0; flap < 5; flap += 1) {
    box.pods = [web];
    box.isolate();
    await pass(38);
    box.isolate(false);
    await pass(42);
  }
  expect([box.did.cordon, box.did.uncordon, await kinds()]).toEqual([3, 3, ["eviction-limit"]]);
  expect((await why()).eviction.obstacle).toBe("its pods were already evicted 3 times in 24 hours");
});

test("without the permission to read owners, nothing is evicted, and that is reported", async () => {
  const { box, evicted, kinds, pass, rig, why } = await start();
  rig.world.api.hidesOwners = true;
  await pass(360);
  expect([await kinds(), (await why()).eviction.obstacle]).toEqual([
    ["eviction-permissions"],
    expect.stringContaining("get replicasets.apps"),
  ]);
  box.hang();
  await pass(60);
  expect([evicted(), box.node.unschedulable]).toEqual([[], false]);
});
