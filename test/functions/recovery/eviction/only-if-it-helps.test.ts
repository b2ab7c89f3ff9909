import { expect, test, vi } from "vitest";
import endEviction from "#functions/recovery/end-eviction.ts";
import evictEarly from "#functions/recovery/evict-early.ts";
import { rack, startRig } from "../../rig.ts";

const watch = ["recovery", "late-leases", "storms", "silences", "evictions"];

/** Four machines, of which only the first has GPUs. */
async function start() {
  const machines = rack.slice(0, 4).map((name, at) => ({ name, evictAfter: "30s", gpus: at === 0 ? 2 : 0 }));
  const rig = await startRig({ machines, functions: [evictEarly, endEviction], watch });
  const [box] = rig.world.machines();
  await rig.pass(1);
  const cutOff = async () => {
    box.isolate();
    await rig.clock.sleep(45_000);
    return (await rig.runsOf(box.name))[0].outcome.result;
  };
  return { rig, box, cutOff, workloads: rig.world.workloads };
}

test("the pod of the only GPU machine survives a short loss of the network", async () => {
  const { box, cutOff, workloads } = await start();
  workloads.set("model", { replicas: 1, gpus: 2 });
  expect(await cutOff()).toContain("default/model-0 (no other available machine meets its requirements)");
  expect([workloads.running("model"), box.did.cordon]).toEqual([[box.name], 0]);
});

test("in a nearly full cluster, only as many pods are evicted as fit elsewhere", async () => {
  const { cutOff, workloads } = await start();
  workloads.set("web", { replicas: 7, cpu: 16 });
  expect(await cutOff()).toMatch(/evicted default\/web-\d; left in place: default\/web-\d \(no other machine has room/);
  expect(workloads.pending()).toEqual([]);
});

test("if the room cannot be read, only pinned pods and those that need the only GPUs stay", async () => {
  const { box, cutOff, rig } = await start();
  vi.spyOn(rig.ports.scheduling, "list").mockResolvedValue(undefined);
  box.pods = ["gpu", "pinned", "privileged"].map((risk) => ({ name: risk, owner: `ReplicaSet/${risk}`, risk }));
  expect(await cutOff()).toContain("evicted default/privileged; left in place");
});

test("a pod that has just left a failed machine stays, but an older replica moves", async () => {
  const { box, cutOff, rig } = await start();
  const earlier = rig.world.machines()[1];
  const pod = (name) => ({ name, owner: "ReplicaSet/web", since: new Date(rig.clock.now()).toISOString() });
  box.pods = [pod("old")];
  earlier.pods = [pod("first")];
  await rig.pass(1);
  earlier.isolate();
  await rig.until("its pod is evicted", () => earlier.pods[0].evicted);
  earlier.isolate(false);
  box.pods.push(pod("new"));
  await rig.pass(2);
  expect(await cutOff()).toContain("evicted default/old; left in place: default/new (it has just left another machine that failed)");
});

test("Kubernetes evicts a pod that stayed after five minutes, unless the pod tolerates that", async () => {
  const { box, rig, workloads } = await start();
  rig.world.api.evictsUnreachable = true;
  workloads.set("model", { replicas: 1, gpus: 2 });
  box.pods.push({ name: "patient", owner: "ReplicaSet/patient", staysFor: "toleration" });
  box.isolate();
  await rig.pass(5);
  expect(workloads.pending()).toEqual([]);
  await rig.pass(1);
  expect([workloads.pending(), box.pods.map(({ evicted }) => evicted)]).toEqual([["default/model-0"], [true, undefined]]);
});
