import { expect, test } from "vitest";
import { earlyEviction } from "#adapters/cluster/port.ts";
import { whyPodStays } from "#functions/recovery/rules/fates.ts";
import { createRack, until } from "./rack.ts";

test("a pod is stateless only if its volumes and all its owners say so", async () => {
  const { api, cluster } = await createRack({ gpus: 0 });
  const add = (name, volume = undefined) => api.addPod({ name, node: "w1", ...(volume && { volumes: [{ name: "v", ...volume }] }) });
  const changeSet = (name, metadata) => {
    const set = api.object("replicasets", name, "default");
    api.put("replicasets", { ...set, metadata: { ...set.metadata, ...metadata } });
  };
  const addOwned = (name, type, reference = {}, maxSurge = "25%") => {
    add(name);
    api.put("deployments", {
      apiVersion: "apps/v1",
      kind: "Deployment",
      metadata: { name, namespace: "default" },
      spec: { strategy: { type, rollingUpdate: { maxSurge } } },
    });
    const { uid } = api.object("deployments", name, "default").metadata;
    changeSet(name, { ownerReferences: [{ apiVersion: "apps/v1", kind: "Deployment", name, uid, controller: true, ...reference }] });
  };
  for (const kind of ["emptyDir", "projected", "persistentVolumeClaim", "ephemeral", "hostPath", "csi", "nfs"])
    add(kind.toLowerCase(), { [kind]: {} });
  addOwned("rolling", "RollingUpdate");
  addOwned("no-surge", "RollingUpdate", {}, 0);
  addOwned("no-share", "RollingUpdate", {}, "0%");
  addOwned("recreate", "Recreate");
  addOwned("rollout", "RollingUpdate", { apiVersion: "argoproj.io/v1alpha1", kind: "Rollout" });
  addOwned("gone", "RollingUpdate", { name: "none" });
  addOwned("replaced", "RollingUpdate", { uid: "earlier" });
  api.addPod({ name: "db-0", node: "w1", owner: "StatefulSet" });
  api.addPod({ name: "pet", node: "w1", labels: { "lightsout.dev/pet": "true" } });
  api.addPod({ name: "marked", node: "w1", annotations: { "cluster-autoscaler.kubernetes.io/safe-to-evict": "false" } });
  const stateless = async () => (await cluster.podsWithOwners("m1")).flatMap((pod) => (whyPodStays(pod) ? [] : pod.name)).toSorted();
  expect([await stateless(), await cluster.missingForOwners()]).toEqual([["emptydir", "projected", "rolling"], []]);

  api.deny("get", "replicasets");
  expect([await stateless(), await cluster.missingForOwners()]).toEqual([[], ["get replicasets.apps"]]);
});

test("a pod stays for a long toleration, a fixed address, or a selector that names its Node", async () => {
  const { api, cluster } = await createRack({ gpus: 0 });
  const tolerating = (tolerationSeconds, key = "node.kubernetes.io/unreachable") => ({
    tolerations: [{ key, operator: "Exists", effect: "NoExecute", tolerationSeconds }],
  });
  const multus = (more) => ({ annotations: { "k8s.v1.cni.cncf.io/networks": JSON.stringify([{ name: "lan", ...more }], null, 1) } });
  const cases = [
    [tolerating(300), undefined],
    [tolerating(3600), "toleration"],
    [tolerating(undefined), "toleration"],
    [tolerating(undefined, ""), "toleration"],
    [tolerating(undefined, "dedicated"), undefined],
    [multus({ ips: [] }), undefined],
    [multus({ ips: ["192.0.2.7/24"] }), "fixed-address"],
    [multus({ mac: "02:00:00:00:00:07" }), "fixed-address"],
    [{ annotations: { "cni.projectcalico.org/ipAddrs": '["192.0.2.7"]' } }, "fixed-address"],
    [{ nodeSelector: { "kubernetes.io/hostname": "w1" } }, true],
  ];
  for (const [at, [settings]] of cases.entries()) api.addPod({ name: `pod-${at}`, node: "w1", ...settings });
  const pods = await cluster.podsWithOwners("m1");
  expect(pods.map(({ hasOneNode, staysFor }) => staysFor ?? hasOneNode)).toEqual(cases.map(([, expected]) => expected));
});

test("a pod of a silent Node is replaced while it still terminates, within its budget, and a run takes the cordon over", async () => {
  const { api, cluster, hosts } = await createRack({ gpus: 0 });
  for (const name of ["web-a", "web-b"]) api.addPod({ name, node: "w1", labels: { app: "web" } });
  api.addPod({ name: "only", node: "w1" });
  api.addPdb({ name: "web", minAvailable: 1, matchLabels: { app: "web" } });
  api.addPdb({ name: "only", minAvailable: 1, matchLabels: { app: "only" } });
  const pods = Object.fromEntries((await cluster.podsWithOwners("m1")).map((pod) => [pod.name, pod]));
  await cluster.cordon("m1", earlyEviction);
  hosts[0].faults.hang = true;
  expect(await cluster.evict("m1", pods["web-a"])).toBeUndefined();
  expect(await cluster.evict("m1", pods["web-a"])).toBeUndefined();
  expect(await cluster.evict("m1", pods.only)).toContain("disruption budget only");
  await until(async () => expect(await cluster.evict("m1", pods["web-b"])).toBeUndefined());
  await until(async () => expect(await cluster.pods("m2")).toMatchObject([{ phase: "Running" }, { phase: "Running" }]));
  expect((await cluster.pods("m1")).flatMap(({ deleting, name }) => (deleting ? name : []))).toEqual(["web-a", "web-b"]);

  expect(await cluster.cordon("m1", { run: "recovery", inherited: [] })).toBe("ours");
  expect([await cluster.cordon("m1", earlyEviction), await cluster.uncordon("m1", earlyEviction)]).toEqual(["theirs", "theirs"]);
  expect(await cluster.node("m1")).toMatchObject({ unschedulable: true, cordonedBy: "lab/recovery" });
});

test("finds the pets of all machines with one list, by label or annotation", async () => {
  const { api, cluster } = await createRack();
  const mark = { "lightsout.dev/pet": "true" };
  api.addPod({ name: "annotated", node: "w1", annotations: mark });
  api.addPod({ name: "labelled", node: "w1", labels: mark });
  api.addPod({ name: "unmanaged", node: "w2", owner: "none" });
  api.addPod({ name: "foreign", node: "other", labels: mark });
  expect([...(await cluster.pets())]).toMatchObject([["m1", [{ name: "annotated" }, { name: "labelled" }]]]);
  expect(api.requests.filter(({ path }) => path.includes("/pods"))).toHaveLength(1);
});

test("reads how each Job treats a lost pod, and nothing without the permission", async () => {
  const { api, cluster } = await createRack({ gpus: 0 });
  const onDisruption = (action) => ({ rules: [{ action, onPodConditions: [{ type: "DisruptionTarget", status: "True" }] }] });
  const ownedBy = (kind) => ({ metadata: { ownerReferences: [{ kind, controller: true }] } });
  const cases = {
    plain: [{}, false, true],
    once: [{ spec: { backoffLimit: 0 } }, false, false],
    "last-try": [{ status: { failed: 5 } }, false, true],
    spent: [{ status: { failed: 6 } }, false, false],
    index: [{ spec: { backoffLimitPerIndex: 0 } }, false, false],
    patient: [{ spec: { podReplacementPolicy: "Failed" } }, true, true],
    ignores: [{ spec: { backoffLimit: 0, podFailurePolicy: onDisruption("Ignore") } }, true, true],
    fails: [{ spec: { podFailurePolicy: onDisruption("FailJob") } }, true, false],
    cron: [ownedBy("CronJob"), false, true],
    set: [ownedBy("JobSet"), true, undefined],
  };
  for (const [name, [job]] of Object.entries(cases)) {
    api.put("jobs", { apiVersion: "batch/v1", kind: "Job", ...job, metadata: { ...job.metadata, name, namespace: "default" } });
    api.addPod({ name, node: "w1", owner: "Job" });
    const pod = api.object("pods", name, "default");
    const { uid } = api.object("jobs", name, "default").metadata;
    const ownerReferences = [{ apiVersion: "batch/v1", kind: "Job", name, uid, controller: true }];
    api.put("pods", { ...pod, metadata: { ...pod.metadata, ownerReferences } });
  }
  const pods = await cluster.podsWithOwners("m1");
  for (const [name, [, waitsForEnd, retries]] of Object.entries(cases))
    expect(pods.find((pod) => pod.name === name).job, name).toEqual({ waitsForEnd, retries });
  api.deny("get", "jobs");
  expect((await cluster.podsWithOwners("m1")).map(({ job }) => job)).toEqual(pods.map(() => undefined));
  expect([await cluster.missingForOwners(), await cluster.checkAccess()]).toEqual([[], undefined]);
});

test("reads how many pods a controller wants, and which pods hold no volume", async () => {
  const { api, cluster } = await createRack({ gpus: 0 });
  const put = (kind, name, replicas) =>
    api.put(`${kind.toLowerCase()}s`, { apiVersion: "apps/v1", kind, metadata: { name, namespace: "default" }, spec: { replicas } });
  const desired = (owner) => cluster.desiredReplicas(`default/${owner}`);
  put("Deployment", "web", 3);
  put("ReplicaSet", "web-5d4f8c7b9", 0);
  put("ReplicaSet", "canary-5d4f8c7b9", 2);
  put("StatefulSet", "db", 1);
  const owners = ["ReplicaSet/web-5d4f8c7b9", "ReplicaSet/canary-5d4f8c7b9", "StatefulSet/db", "StatefulSet/deleted", "Cluster/pg"];
  expect(await Promise.all(owners.map(desired))).toEqual([3, 2, 1, 0, undefined]);
  api.deny("get", "statefulsets");
  expect(await desired("StatefulSet/db")).toBeUndefined();

  for (const kind of ["hostPath", "iscsi", "nfs"]) api.addPod({ name: kind, node: "w1", volumes: [{ name: "v", [kind]: {} }] });
  expect((await cluster.podsWithOwners("m1")).flatMap(({ holdsNoVolume, name }) => (holdsNoVolume ? name : []))).toEqual([
    "hostPath",
    "nfs",
  ]);
});

test("the Failed DaemonSet pods of one machine are found and evicted without the permission to delete pods", async () => {
  const { api, cluster } = await createRack({ gpus: 0 });
  api.deny("delete", "pods");
  api.deny("get", "pods");
  api.addPod({ name: "cni", node: "w1", owner: "DaemonSet", phase: "Failed" });
  api.addPod({ name: "exporter", node: "w1", owner: "DaemonSet" });
  api.addPod({ name: "training", node: "w1", owner: "Job", phase: "Failed" });
  api.addPod({ name: "elsewhere", node: "w2", owner: "DaemonSet", phase: "Failed" });
  const failed = await cluster.failedDaemonPods("m1");
  expect(failed).toEqual([{ name: "cni", namespace: "default", uid: api.object("pods", "cni", "default").metadata.uid }]);
  expect([await cluster.evict("m1", failed[0]), await cluster.failedDaemonPods("m1")]).toEqual([undefined, []]);
});
