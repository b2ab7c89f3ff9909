import { expect, onTestFinished, test } from "vitest";
import { podBlocked } from "#events";
import { startReplay } from "#test/bench/scaling/product.ts";
import { rare } from "#test/bench/scaling/small-sites.ts";
import { fillRare, move, needsRare } from "./blocked-site.ts";
import { operatorOf } from "./operator.ts";
import { startSite } from "./site.ts";

/** `web` fills both GPUs of `rare`, and `common` sleeps. */
async function start({ scale = { consolidate: true }, box = {}, web = {} } = {}) {
  const machines = [
    { name: "rare", gpus: 2, trust: "ask", ...box },
    { name: "common", gpus: 2, trust: "ask" },
  ];
  const site = await startSite({ machines, scale });
  const { world } = site;
  fillRare(world, "rare", web);
  await site.pass(12);
  expect(site.on()).toEqual(["rare"]);
  const evicted = [];
  const { evict } = site.ports.cluster;
  const hooks = { afterEviction: () => undefined };
  site.ports.cluster.evict = async (machine, pod) => {
    const why = await evict(machine, pod);
    if (why !== undefined) return why;
    evicted.push(pod.name);
    await hooks.afterEviction();
  };
  return {
    ...{ ...site, evicted, hooks, box: world.machine("rare") },
    train: (more = {}) => world.workloads.set("train", { ...needsRare, ...more }),
    where: () => [world.workloads.running("train"), world.workloads.running("web")],
    why: async () => (await operatorOf(site).whyPod("default/train-0")).answer,
    problems: async () => (await site.entries()).map(({ id, severity }) => `${severity} ${id}`),
    moves: async () => (await site.runsOf("rare")).filter((run) => run.function === "make-room").map(({ reason }) => reason),
  };
}

test.each([{ drain: true }, { consolidate: true }])("with %o and a spreading scheduler, a Job gets the rare GPU", async (scale) => {
  const replay = await startReplay({ trace: rare, hours: 2.8, scale });
  onTestFinished(replay.stop);
  await replay.playUntil();
  expect(replay.result()).toMatchObject({ evictions: 1, jobEvictions: 0 });
  expect(replay.result().waitMax).toBeLessThan(300);
  expect(replay.texts).toEqual([]);
});

test("a machine wakes before the eviction, and the evicted pod does not return, although the scheduler prefers its machine", async () => {
  const site = await start();
  site.box.pods.push({ name: "notebook", irreplaceable: "pet" });
  site.train();
  await site.until("the wake", () => site.on().includes("common"));
  expect(await site.why()).toBe("Lightsout will move default/web-0 off rare to make room for the pod, as soon as common can take pods");
  expect(site.evicted).toEqual([]);
  await site.pass(12);
  expect(site.where()).toEqual([["rare"], ["common", "rare"]]);
  expect([site.evicted, site.box.node.unschedulable, await site.problems()]).toEqual([["web-0"], false, []]);
  expect(await site.moves()).toEqual(["ok: moved default/web-0 to make room for default/train-0"]);
});

test("two pending pods get room on one machine, one after the other", async () => {
  const site = await start();
  site.train({ replicas: 2 });
  await site.pass(5);
  expect([site.where().flat(), site.evicted]).toEqual([
    ["rare", "rare", "common", "common"],
    ["web-0", "web-1"],
  ]);
});

const hold = (name) => ["hold-requested", { scope: "machine", name, reason: "fan" }];

test.each([
  ["neither key", { scale: {} }, undefined, /Set scale.consolidate: true for pool workers. Or wake common, cordon rare/],
  ["a pet machine", { box: { pet: true } }, undefined, /marked as a pet/],
  ["trust observe", { box: { trust: "observe" } }, undefined, /its trust is observe/],
  ["a hold", {}, hold("rare"), /evicts nothing from rare: .*fan/],
  ["a hold on the sleeping machine", {}, hold("common"), /common has room, but cannot be woken: .*fan/],
  ["a freeze", {}, ["freeze-requested", { reason: "audit" }], /frozen by/],
])("with %s nothing moves, and the pod is reported after ten minutes", async (_, options, command, reason) => {
  const site = await start(options);
  if (command) await site.say(...command);
  site.train();
  await site.pass(9);
  expect(await site.problems()).not.toContain("normal no-room/movable");
  await site.pass(2);
  expect(await site.problems()).toContain("normal no-room/movable");
  expect(await site.why()).toMatch(reason);
  expect([site.on(), site.evicted, site.box.did.cordon]).toEqual([["rare"], [], 0]);
  site.train({ replicas: 0 });
  await site.pass(2);
  expect(await site.problems()).not.toContain("normal no-room/movable");
});

test.each([
  ["a wait behind Jobs is only news", { unmovable: "it is a job" }, ["news no-room/unmovable"], /not evict default\/web-0: it is a job/],
  ["a wait behind pods that fit nowhere else is not reported", { nodeSelector: needsRare.nodeSelector }, [], /fits only on rare/],
])("%s", async (_, web, problems, reason) => {
  const site = await start({ web });
  site.train();
  await site.pass(12);
  expect([await site.problems(), site.on(), site.evicted]).toEqual([problems, ["rare"], []]);
  expect(await site.why()).toMatch(reason);
});

test("a disruption budget prevents the whole move, which is reported and succeeds when the budget allows it", async () => {
  const site = await start();
  site.box.pods[1].blockedBy = "web";
  site.train({ gpus: 2 });
  await site.pass(15);
  expect([site.evicted, site.box.did.cordon, await site.problems()]).toEqual([[], 0, ["normal no-room/move-failed"]]);
  expect(await site.why()).toMatch(/a PodDisruptionBudget protects default\/web-1/);
  expect(await site.moves()).toHaveLength(2);
  site.box.pods[1].blockedBy = undefined;
  await site.pass(15);
  expect([site.where(), await site.problems()]).toEqual([[["rare"], ["common", "common"]], []]);
});

test.each([
  [2, [["rare"], ["common", "common"]]],
  [8, [[], ["common", "rare"]]],
])("a budget that blocks the second eviction for %i minutes leaves no cordon", async (minutes, where) => {
  const site = await start();
  const second = site.box.pods[1];
  site.hooks.afterEviction = () => Object.assign(second, { blockedBy: "web" });
  site.train({ gpus: 2 });
  await site.until("the first eviction", () => site.evicted.length > 0);
  await site.pass(minutes);
  second.blockedBy = undefined;
  await site.pass(2);
  expect([site.where(), site.box.node.unschedulable]).toEqual([where, false]);
});

test("a move whose room another pod has taken is reported, and repeated only on request", async () => {
  const site = await start();
  site.world.workloads.set("thief", { ...needsRare, replicas: 0 });
  // The fake scheduler binds pods in the order of their creation, so `train` is created again after `thief`.
  site.hooks.afterEviction = () => {
    site.world.workloads.set("thief", needsRare);
    site.train({ refusedOn: [] });
  };
  site.train();
  await site.pass(30);
  await site.restart();
  await site.runtime.bus.publish(podBlocked, { ...move, machine: "rare", evicts: ["default/web-1"] }, { id: "late", source: "test" });
  await site.pass(6);
  expect([site.evicted, await site.problems()]).toEqual([["web-0"], ["normal no-room/move-failed"]]);
  expect(await site.why()).toMatch(/does not repeat the move by itself. Next: lightsout scale retry default\/Deployment\/train$/);
  await site.say("scale-up-requested", { cause: "default/Deployment/train" });
  await site.pass(3);
  expect([site.where()[0], await site.problems()]).toEqual([["rare"], []]);
});

test("room that the scheduler does not use is reported, and no more is made", async () => {
  const site = await start();
  site.train({ neverSchedules: true });
  await site.pass(20);
  expect([site.evicted, await site.problems()]).toEqual([["web-0"], ["normal no-room/move-failed"]]);
});

test.each([
  ["the pending pod is deleted", (site) => site.train({ replicas: 0 }), /no longer pending/, false],
  ["the destination fills up", (site) => site.world.workloads.set("new", { replicas: 1, gpus: 2 }), /no other machine in service/, false],
  ["someone cordons the machine", (site) => Object.assign(site.box.node, { unschedulable: true }), /someone else/, true],
  ["someone holds the machine", (site) => site.say(...hold("rare")), /fan/, false],
])("nothing is evicted if %s just after the run has started", async (_, happen, reason, isCordoned) => {
  const site = await start();
  const { previewDrain } = site.ports.cluster;
  site.ports.cluster.previewDrain = async (machine) => {
    await happen(site);
    return previewDrain(machine);
  };
  site.train();
  await site.pass(5);
  expect([site.evicted, await site.moves(), site.box.node.unschedulable]).toEqual([[], [expect.stringMatching(reason)], isCordoned]);
});

test("a machine that hangs during the move is recovered", async () => {
  const site = await start({ box: { trust: "auto" } });
  site.hooks.afterEviction = () => site.box.hang();
  site.train();
  await site.pass(10);
  expect([site.where()[0], site.box.node.unschedulable, site.evicted]).toEqual([["rare"], false, ["web-0"]]);
});

test("a move whose run never starts is reported", async () => {
  const site = await start();
  const { bus } = site.runtime;
  const { publish } = bus;
  bus.publish = async (event, ...rest) => (event === podBlocked ? undefined : publish(event, ...rest));
  site.train();
  await site.pass(12);
  expect(await site.problems()).toEqual(["normal no-room/default/train-0"]);
});
