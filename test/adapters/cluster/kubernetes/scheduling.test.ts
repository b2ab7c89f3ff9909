import { expect, onTestFinished, test } from "vitest";
import { createKubernetesCluster } from "#adapters/cluster/kubernetes/mod.ts";
import { nodeFacts } from "#adapters/cluster/kubernetes/scheduling/node.ts";
import { explain, systemClock } from "#events";
import { steadyClock } from "#events/testing/mod.ts";
import { createHost } from "#test/lab/host.ts";
import { createKubeApi } from "#test/lab/kube-api.ts";
import type { SimNode } from "#test/lab/kube-objects.ts";

const soon = <T>(read: () => T) => expect.poll(read, { timeout: 60_000, interval: 10 });
const by = { run: "r1", inherited: [] };

/** A cluster of the machine w1 with one GPU. */
async function start(granted = ["rbac.yaml", "rbac-scale.yaml"]) {
  const clock = steadyClock(100);
  const host = createHost({ name: "w1", clock, gpus: 1, bootMs: 1000 });
  const api = await createKubeApi({ hosts: [{ host, node: "w1" }], clock, granted });
  const problems: string[] = [];
  const cluster = createKubernetesCluster({
    kubeconfig: { text: api.accountKubeconfig },
    site: "lab",
    nodeOf: String,
    machineOf: String,
    clock: systemClock,
    timeouts: { maxBackoff: 50 },
    onProblem: (error) => problems.push(explain(error)),
  });
  onTestFinished(async () => {
    await cluster.close();
    await api.close();
  });
  const { scheduling } = cluster;
  const save = async () => (await scheduling.saveNode("w1")) ?? expect.unreachable();
  const sleep = async () => {
    host.press("force-off", "test");
    await soon(host.power).toBe("off");
    const saved = await save();
    await scheduling.deleteNode("w1", saved);
    return saved;
  };
  const taint = (...keys: string[]) =>
    api.put("nodes", { ...api.node("w1"), spec: { taints: keys.map((key) => ({ key, effect: "NoSchedule" })) } } as SimNode);
  return { api, cluster, host, problems, save, scheduling, sleep, taint };
}

test("pods wait while the machine sleeps, and the one that fits runs on the restored Node", async () => {
  const { api, cluster, host, scheduling, sleep } = await start();
  expect(api.requests).toEqual([]);
  let told = scheduling.seen();
  await scheduling.watch(() => {
    told = scheduling.seen();
  });
  api.addPod({ name: "agent", node: "w1", owner: "DaemonSet" });
  for (const key of ["public-ip", "public-ip-overwrite"]) api.annotate("w1", `flannel.alpha.coreos.com/${key}`, "10.0.0.1");
  await cluster.cordon("w1", by);
  const saved = await sleep();
  await soon(() => api.pods()).toEqual([]);
  for (const name of ["a", "b"]) api.addPod({ name, requests: { "nvidia.com/gpu": "1" } });
  await soon(() => [told?.pending.length, told?.nodes.size]).toEqual([2, 0]);
  await scheduling.restoreNode("w1", saved);
  expect(Object.keys(api.node("w1").metadata.annotations ?? {})).toEqual([
    "flannel.alpha.coreos.com/public-ip-overwrite",
    "lightsout.dev/cordoned-by",
  ]);
  host.press("on", "test");
  expect(await cluster.uncordon("w1", by)).toBe("ours");
  await soon(() => told?.nodes.get("w1")).toMatchObject({ pods: [{ name: "default/a" }], free: { amounts: { pods: 108 } } });
  expect(told?.pending).toEqual([await scheduling.pod("default/b")]);
  expect(await scheduling.pod("default/a")).toBe("it is bound to the Node w1");
  expect(await scheduling.pod("default/c")).toBeUndefined();
});

test("the surplus taint needs only rbac.yaml, is written once, and is no part of a template or a saved Node", async () => {
  const { api, save, scheduling, taint } = await start(["rbac.yaml"]);
  taint("gpu");
  const [facts, saved] = [nodeFacts(api.node("w1")), await save()];
  const theirs = { key: "gpu", effect: "NoSchedule" };
  await Promise.all([scheduling.setSurplus("w1", true), scheduling.setSurplus("w1", true)]);
  expect(api.node("w1").spec.taints).toEqual([theirs, { key: "lightsout.dev/surplus", effect: "PreferNoSchedule" }]);
  expect(nodeFacts(api.node("w1"))).toEqual({ ...facts, isSurplus: true });
  expect(await save()).toEqual(saved);
  await scheduling.setSurplus("w1", false);
  await scheduling.setSurplus("no-such-node", true);
  expect(api.node("w1").spec.taints).toEqual([theirs]);
});

test("a Node that its kubelet has registered anew is not deleted or cordoned, and gets what it lacks", async () => {
  const { api, cluster, host, scheduling, sleep, taint } = await start();
  taint("gpu");
  for (const key of ["lost", "changed"]) api.annotate("w1", key, "old");
  await cluster.cordon("w1", by);
  const saved = await sleep();
  await soon(() => api.object("leases", "w1", "kube-node-lease")).toBeUndefined();
  host.press("on", "test");
  await soon(() => api.ready("w1")).toBe(true);
  api.annotate("w1", "changed", "new");
  await scheduling.deleteNode("w1", saved);
  await scheduling.restoreNode("w1", saved);
  expect(api.node("w1").metadata.annotations).toEqual({ lost: "old", changed: "new" });
  expect(await cluster.node("w1")).toMatchObject({ unschedulable: false, taints: ["gpu:NoSchedule"] });
});

test("a Node that was never deleted only loses the taints of cluster-autoscaler", async () => {
  const { api, save, scheduling, taint } = await start();
  taint("removed-by-a-person");
  const saved = await save();
  taint("gpu", "ToBeDeletedByClusterAutoscaler");
  expect(nodeFacts(api.node("w1")).isScalingDown).toBe(true);
  await scheduling.restoreNode("w1", saved);
  expect(api.node("w1").spec.taints).toMatchObject([{ key: "gpu" }]);
  expect(nodeFacts(api.node("w1")).isScalingDown).toBeUndefined();
});

test("a Node that is still being deleted does not count as restored", async () => {
  const { api, save, scheduling } = await start();
  api.put("nodes", { ...api.node("w1"), metadata: { name: "w1", deletionTimestamp: "2026-01-01T00:00:00Z" } });
  await expect(scheduling.restoreNode("w1", await save())).rejects.toThrow("still being deleted");
});

test("a person's cordon is still theirs after a restore", async () => {
  const { api, cluster, scheduling, sleep } = await start();
  await cluster.cordon("w1", by);
  api.personUncordons("w1");
  api.personCordons("w1");
  await scheduling.restoreNode("w1", await sleep());
  expect(await cluster.uncordon("w1", by)).toBe("theirs");
});

test("works without dynamic resource allocation, and knows nothing while the API fails", async () => {
  const { api, problems, scheduling } = await start();
  let down = false;
  api.intercept(({ path }) => (down || path.includes("resource.k8s.io") ? { code: down ? 503 : 404, body: {} } : undefined));
  const stop = await scheduling.watch(() => undefined);
  await soon(() => [scheduling.seen()?.nodes.size, api.watching()]).toEqual([1, 7]);
  expect(problems).toEqual([]);
  down = true;
  api.breakWatches("gone");
  await soon(scheduling.seen).toBeUndefined();
  api.remove("nodes", "w1");
  down = false;
  await soon(() => scheduling.seen()?.nodes.size).toBe(0);
  await stop();
  await soon(api.watching).toBe(0);
});

test("without the rights for claims and StorageClasses, only those readings are missing, until they are granted", async () => {
  const { api, problems, scheduling } = await start();
  let isGranted = false;
  api.intercept(({ path }) => (!isGranted && /persistentvolumeclaims|storage\.k8s\.io/.test(path) ? { code: 403, body: {} } : undefined));
  const spec = { containers: [{ resources: { requests: { cpu: "999" } } }], volumes: [{ persistentVolumeClaim: { claimName: "typo" } }] };
  const status = { phase: "Pending", conditions: [{ type: "PodScheduled", status: "False", reason: "Unschedulable" }] };
  api.put("pods", { apiVersion: "v1", kind: "Pod", metadata: { name: "db", namespace: "default" }, spec, status } as never);
  await scheduling.watch(() => undefined);
  await soon(() => scheduling.seen()?.pending).toMatchObject([{ name: "default/db" }]);
  expect(await scheduling.pod("default/db")).toMatchObject({ name: "default/db" });
  isGranted = true;
  await soon(() => scheduling.seen()?.pending).toEqual([]);
  expect([await scheduling.pod("default/db"), problems]).toEqual(["its PersistentVolumeClaim default/typo does not exist", []]);
});

test("logs each missing permission once, with the file that grants it", async () => {
  const { api, problems, scheduling } = await start(["rbac.yaml"]);
  await scheduling.watch(() => undefined);
  await soon(() => api.forbidden.length).toBeGreaterThan(20);
  expect(problems).toEqual(Array(4).fill(expect.stringContaining("lightsout file rbac-scale.yaml | kubectl apply -f -")));
  expect(scheduling.seen()).toBeUndefined();
});

test("a Node gets a provider id once, and not while it waits for a cloud controller", async () => {
  const { api, scheduling, taint } = await start();
  taint("node.cloudprovider.kubernetes.io/uninitialized");
  await scheduling.setProviderId("w1", "early");
  taint();
  for (const id of ["first", "second"]) await scheduling.setProviderId("w1", id);
  expect(api.node("w1")).toHaveProperty("spec.providerID", "first");
});

test("a pod gets one Event for an id, whoever writes it; a pod that is gone gets none", async () => {
  const { api, scheduling } = await start();
  api.addPod({ name: "model", namespace: "ml", owner: "ReplicaSet", requests: { "nvidia.com/gpu": "8" } });
  const tell = (pod: string, id: string) => scheduling.tellPod?.(pod, { id, reason: "MachineWaking", message: `wake ${id}` });
  expect(await Promise.all([tell("ml/model", "a"), tell("ml/model", "a"), tell("ml/gone", "a")])).toEqual([true, true, true]);
  await tell("ml/model", "b");
  const involvedObject = { kind: "Pod", namespace: "ml", name: "model", uid: api.object("pods", "model", "ml")?.metadata.uid };
  expect(api.events().toSorted((a, b) => String(a.message).localeCompare(String(b.message)))).toMatchObject([
    { message: "wake a", involvedObject },
    { message: "wake b", involvedObject },
  ]);
  api.deny("create", "events");
  expect(await tell("ml/model", "c")).toBe(false);
});
