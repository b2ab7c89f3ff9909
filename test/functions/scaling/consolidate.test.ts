import { expect, test, vi } from "vitest";
import { surplusTaint } from "#adapters/scheduling/port.ts";
import { createScaleRecords } from "#functions/shared/records/scaling.ts";
import { alike, mixed, startSite } from "./site.ts";

/** Two machines that each run one small service. `gpu-2` becomes the surplus. */
async function start({ scale = {}, workload = {}, machine = {} } = {}) {
  const machines = alike(2).map((one) => ({ ...one, gpus: 4, ...machine }));
  const site = await startSite({
    machines,
    scale: { consolidate: true, ...scale },
    watch: ["recovery", "scaling", "surplus", "power", "attention"],
  });
  const writes = vi.spyOn(site.ports.scheduling, "setSurplus");
  const [first, second] = site.world.machines();
  site.world.workloads.set("a", { replicas: 1, gpus: 1, ...workload });
  first.node.unschedulable = true;
  site.world.workloads.set("b", { replicas: 1, gpus: 1, ...workload });
  first.node.unschedulable = false;
  const tainted = () => site.world.machines().flatMap(({ name, node }) => (surplusTaint in node.taints ? name : []));
  return { site, first, second, tainted, writes };
}

test.for(["delete", "keep"])("a surplus machine is tainted once, drained after an hour, and wakes untainted (node: %s)", async (node) => {
  const { site, tainted, writes } = await start({ scale: { node } });
  await site.pass(58);
  expect([tainted(), writes.mock.calls.length, site.world.workloads.running("b")]).toEqual([["gpu-2"], 1, ["gpu-2"]]);
  await site.pass(8);
  expect([site.on(), tainted(), site.world.workloads.running("b")]).toEqual([["gpu-1"], [], ["gpu-1"]]);
  site.world.workloads.set("large", { replicas: 1, gpus: 4 });
  await site.pass(5);
  expect([site.world.workloads.running("large"), tainted(), await site.attention()]).toEqual([["gpu-2"], [], []]);
});

test("a longer idle time delays the move", async () => {
  const { site } = await start({ scale: { idle: "90m" } });
  await site.pass(88);
  expect(site.on()).toHaveLength(2);
  await site.pass(8);
  expect(site.on()).toHaveLength(1);
});

test("a surplus machine that becomes empty sleeps after the idle time", async () => {
  const { site } = await start();
  await site.pass(30);
  site.world.workloads.set("b", { replicas: 0 });
  await site.pass(9);
  expect(site.on()).toHaveLength(2);
  await site.pass(8);
  expect(site.on()).toEqual(["gpu-1"]);
});

test("pods that cannot move stay, and a pod that fits nowhere else runs on the surplus at once", async () => {
  const { site, tainted } = await start({ workload: { unmovable: "it is a job" } });
  await site.pass(70);
  expect(await site.stays("gpu-2")).toBe("it runs default/b-0, which cannot move: it is a job. New pods are steered to other machines");
  site.world.workloads.set("more", { replicas: 2, gpus: 3 });
  expect(site.world.workloads.running("more")).toEqual(["gpu-1", "gpu-2"]);
  await site.pass(2);
  expect(tainted()).toEqual([]);
});

test("a machine that is more than half used is not drained", async () => {
  const { first, site } = await start();
  site.world.workloads.set("a", { replicas: 1, gpus: 1, unmovable: true });
  first.node.unschedulable = true;
  site.world.workloads.set("b", { replicas: 3, gpus: 1 });
  first.node.unschedulable = false;
  await site.pass(70);
  expect(await site.stays("gpu-2")).toBe("it runs default/b-0, and is more than half used. New pods are steered to other machines");
});

test("a disruption budget starts no sleep and notifies nobody, and the other machine is drained instead", async () => {
  const { second, site } = await start();
  second.pods[0].blockedBy = "b";
  await createScaleRecords(site.runtime.store).learn("gpu-2", () => ({ idleWatts: 500 }));
  await createScaleRecords(site.runtime.store).learn("gpu-1", () => ({ idleWatts: 200 }));
  await site.pass(65);
  expect(await site.stays("gpu-2")).toMatch("a disruption budget protects default/b-0");
  await site.pass(65);
  expect([site.on(), await site.runsOf("gpu-2"), await site.attention()]).toEqual([["gpu-2"], [], []]);
});

test.for([
  ["consolidate", {}, 135],
  ["drain", { consolidate: false, drain: true }, 35],
])("with %s, a service that the scheduler refuses elsewhere is evicted only once", async ([, scale, minutes]) => {
  const { site } = await start({ scale });
  site.world.workloads.set("a", { replicas: 1, gpus: 1, unmovable: true });
  site.world.workloads.set("b", { replicas: 1, gpus: 1, refusedOn: ["gpu-1"] });
  await site.pass(minutes);
  expect([site.wakes(), site.world.workloads.running("b")]).toEqual([1, ["gpu-2"]]);
  expect(await site.stays("gpu-2")).toMatch("default/Deployment/b, which the scheduler did not place");
  site.world.workloads.set("b", { replicas: 0 });
  await site.pass(13);
  expect(site.on()).toEqual(["gpu-1"]);
});

test("the budget of a storage agent, which ends with the cordon, does not keep a machine awake", async () => {
  const { second, site } = await start();
  second.pods.push({ name: "instance-manager", ofMachine: true, blockedBy: "longhorn" });
  await site.pass(65);
  expect(await site.runsOf("gpu-2")).toMatchObject([{ function: "sleep" }]);
});

test("drain moves no service onto a larger machine that is awake only on request", async () => {
  const site = await startSite({ machines: mixed, scale: { drain: true }, watch: ["scaling", "power"] });
  site.world.workloads.set("a", { replicas: 1, gpus: 1 });
  await site.say("wake-requested", { machine: "gpu-4", for: "30m" });
  await site.pass(25);
  expect(await site.stays("gpu-1")).toBe("it runs default/a-0. Moving its pods would keep a machine awake that draws more");
  await site.pass(25);
  expect(site.on()).toEqual(["gpu-1"]);
});

test.for([
  ["at trust observe", { machine: { trust: "observe" } }],
  ["on pets", { machine: { pet: true } }],
  ["within the pool's minimum", { scale: { min: 2 } }],
  ["with drain alone", { scale: { consolidate: false, drain: true } }],
])("no taint is set %s", async ([, options]) => {
  const { site, writes } = await start(options);
  await site.pass(3);
  site.world.workloads.set("b", { replicas: 0 });
  await site.pass(3);
  expect(writes).not.toHaveBeenCalled();
});

test("a held machine is neither surplus nor a destination, and nothing is surplus during a freeze", async () => {
  const { site, tainted } = await start();
  await site.pass(3);
  await site.say("hold-requested", { scope: "machine", name: "gpu-2", reason: "a new fan" });
  await site.pass(3);
  expect(tainted()).toEqual([]);
  await site.say("hold-released", { scope: "machine", name: "gpu-2" });
  await site.pass(3);
  expect(tainted()).toEqual(["gpu-2"]);
  site.stopFile = "/STOP";
  await site.pass(2);
  expect(tainted()).toEqual([]);
});

test("a new leader keeps the choice of the previous one", async () => {
  const { first, site, tainted, writes } = await start();
  await site.stopControllers();
  first.node.taints[surplusTaint] = ":PreferNoSchedule";
  await site.pass(1);
  await site.restart();
  await site.pass(10);
  expect([tainted(), writes.mock.calls]).toEqual([["gpu-1"], []]);
});

test.for(["consolidate", "scale"])("after a restart without the key %s, the taint is removed", async (key) => {
  const { site, tainted } = await start();
  await site.pass(3);
  await site.stopControllers();
  expect(tainted()).toEqual(["gpu-2"]);
  if (key === "scale") site.ports.policy.scale.clear();
  else site.ports.policy.scale.get("workers").consolidate = false;
  await site.restart();
  await site.pass(2);
  expect(tainted()).toEqual([]);
});

test.for([
  ["is rejected", () => Promise.reject(new Error("an admission webhook denied the request"))],
  ["hangs", (_machine, _isSurplus, signal) => new Promise((_, reject) => signal.addEventListener("abort", reject))],
])("if writing the taint %s, you are notified, and machines still sleep", async ([, write]) => {
  const { site, writes } = await start();
  writes.mockImplementation(write);
  await site.pass(15);
  const what = expect.stringContaining("Lightsout cannot update the taint that steers pods away");
  expect(await site.entries()).toMatchObject([{ severity: "normal", what }]);
  await site.pass(65);
  expect([site.on(), await site.attention()]).toEqual([["gpu-1"], []]);
});
