import { expect, test } from "vitest";
import { podFacts } from "#adapters/cluster/kubernetes/scheduling/pod.ts";
import { createStorage } from "#adapters/storage/mod.ts";
import { createRack, owner, until } from "./rack.ts";

const enough = 3_600_000;
const ownedBy = (kind: string, name = "app") => ({ ownerReferences: [{ kind, name, controller: true }] });
const pinned = { nodeSelector: { "kubernetes.io/hostname": "w1" } };
const mounting = (volume: object, readOnly = false) => ({
  volumes: [{ name: "v", ...volume }],
  containers: [{ name: "main", volumeMounts: [{ name: "v", readOnly }] }],
});
const host = (path: string, readOnly = false) => mounting({ hostPath: { path } }, readOnly);
const app = ownedBy("ReplicaSet");
const collector = ownedBy("ReplicaSet", "rook-ceph-crashcollector-w1-5d4");
const asDaemon = { "cluster-autoscaler.kubernetes.io/daemonset-pod": "true" };

test.for([
  ["an instance manager", "no", ownedBy("InstanceManager"), host("/")],
  ["a backing image manager", "no", ownedBy("BackingImageManager"), host("/var/lib/longhorn")],
  ["a crash collector", "no", collector, pinned],
  ["Ceph's exporter", "no", { ...app, labels: { app: "rook-ceph-exporter" } }, pinned],
  ["a pod that says it is a DaemonSet's", "no", { ...app, annotations: asDaemon }, {}],
  ["an instance manager that is a pet", "for ever", { ...ownedBy("InstanceManager"), labels: { "lightsout.dev/pet": "true" } }, {}],
  ["a pod that only has the name of a crash collector", "until drained", collector, {}],
  ["an OSD", "for ever", ownedBy("ReplicaSet", "rook-ceph-osd-0-5d4"), { ...pinned, ...host("/dev") }],
  ["a share manager", "for ever", ownedBy("ShareManager"), host("/dev")],
  ["a CSI sidecar", "until drained", app, host("/var/lib/kubelet/plugins/driver.longhorn.io")],
  ["a pod with the host's time zone", "until drained", app, host("/etc/localtime")],
  ["a pod that reads a folder of the host", "until drained", app, host("/var/mnt/models", true)],
  ["a pod that writes into one", "for ever", app, host("/var/mnt/models")],
  ["a pod with a tmpfs", "until drained", app, mounting({ emptyDir: { medium: "Memory" } })],
  ["a pod with an emptyDir on disk", "for ever", app, mounting({ emptyDir: {} })],
])("%s keeps its machine awake: %s", ([, expected, metadata, spec]) => {
  const facts = podFacts({ metadata: { name: "p", namespace: "n", ...metadata }, spec: { nodeName: "w1", ...spec } });
  expect(facts.daemon ? "no" : facts.pod.unmovable ? "for ever" : "until drained").toBe(expected);
});

test("the crash collector of a sleeper does not wait for a machine", () => {
  const status = { conditions: [{ type: "PodScheduled", status: "False", reason: "Unschedulable" }] };
  expect(podFacts({ metadata: { name: "p", namespace: "n", ...collector }, spec: pinned, status })).toBe("it only serves its own machine");
});

async function withLonghorn(more = {}) {
  const rack = await createRack({ machines: 3 });
  rack.api.addLonghorn({ nodes: ["w1", "w2", "w3"], volumes: { photos: ["w1", "w2"], db: ["w2"] }, ...more });
  await until(async () => expect(rack.api.pods().filter(({ status }) => status.phase === "Running")).toHaveLength(3));
  await rack.clock.sleep(2000);
  return rack;
}

test("Longhorn lets an instance manager go unless it has a last replica, and makes it again after the cordon", async () => {
  const { api, cluster } = await withLonghorn();
  for (const machine of ["m1", "m2"]) await cluster.cordon(machine, owner("r1"));
  expect(await cluster.drain("m2", { deadlineMs: 10_000 })).toMatchObject({
    budgets: [{ budget: expect.stringMatching(/^longhorn-system\/instance-manager-/), protects: expect.stringMatching(/replica .* db$/) }],
  });
  await cluster.uncordon("m2", owner("r1"));
  api.addPod({ name: "web", node: "w1" });
  expect(await cluster.drain("m1", { deadlineMs: enough, onlyOfMachine: true })).toMatchObject({ evicted: [expect.any(String)], left: [] });
  expect(await cluster.pods("m1")).toMatchObject([{ name: "web" }]);
  await cluster.uncordon("m1", owner("r1"));
  await until(async () => expect(await cluster.pods("m1")).toMatchObject([{ name: "web" }, { ofMachine: true, hostPath: true }]));
});

test("a machine's own pod that comes back at once is evicted only once", async () => {
  const { api, cluster } = await createRack({ machines: 1 });
  api.addPod({ name: "agent", node: "w1", annotations: asDaemon });
  expect(await cluster.drain("m1", { deadlineMs: enough })).toMatchObject({ evicted: ["default/agent"], left: [] });
  expect(api.pods("w1")).toHaveLength(1);
});

test("while one host of Ceph is drained, the budgets of the others refuse, and say what they protect", async () => {
  const { api, cluster } = await createRack({ machines: 3 });
  api.addRook(["w1", "w2", "w3"]);
  await until(() => expect(api.object("poddisruptionbudgets", "rook-ceph-osd", "rook-ceph")).toBeDefined());
  for (const machine of ["m1", "m2"]) await cluster.cordon(machine, owner("r1"));
  expect((await cluster.drain("m1", { deadlineMs: enough })).left).toEqual([]);
  expect((await cluster.drain("m2", { deadlineMs: 10_000 })).budgets).toMatchObject([
    { budget: "rook-ceph/rook-ceph-osd-host-w2", protects: expect.stringContaining("the Ceph failure domain host w2") },
    { budget: "rook-ceph/rook-ceph-mon-pdb", protects: expect.stringContaining("quorum") },
  ]);
});

test("the budget of a pod with a local volume is asked, and the pod stays whatever it says", async () => {
  const { api, cluster } = await createRack();
  for (const name of ["db", "cache"]) {
    api.addPod({ name, node: "w1", owner: "StatefulSet", volumes: [{ name, persistentVolumeClaim: { claimName: name } }] });
    api.addLocalVolume({ name, claim: name });
  }
  api.addPdb({ name: "db", minAvailable: 1, matchLabels: { app: "db" } });
  expect(await cluster.drain("m1", { deadlineMs: enough })).toMatchObject({
    irreplaceable: ["default/db", "default/cache"],
    budgets: [{ pod: "default/db", budget: "default/db", protects: "the availability of StatefulSet/db" }],
  });
  expect((await cluster.pods("m1")).map(({ deleting }) => deleting)).toEqual([undefined, undefined]);
});

test("a budget's refusal still counts if the API is busy at the deadline", async () => {
  const { api, cluster } = await createRack();
  api.addPod({ name: "db", node: "w1" });
  api.addPdb({ name: "db", minAvailable: 1, matchLabels: { app: "db" } });
  const onBlocked = async () => api.intercept(() => ({ code: 429, body: {}, headers: { "retry-after": "5" } }));
  const { budgets, undecided } = await cluster.drain("m1", { deadlineMs: 20_000, onBlocked });
  expect([budgets, undecided]).toMatchObject([[{ budget: "default/db" }], undefined]);
});

test("Longhorn forgets a Node's settings only if its scheduling is off, and without the right that is assumed", async () => {
  const { api, clock, cluster } = await withLonghorn({ withoutScheduling: ["w3"] });
  const storage = createStorage({ readObjects: cluster.readObjects, kind: "none", clock });
  const lost = async (at: number) => storage.lostWithNode?.(`w${at}`, await cluster.pods(`m${at}`));
  expect([await lost(1), await lost(3)]).toEqual([undefined, expect.stringContaining("scheduling is disabled")]);
  api.deny("list", "nodes");
  expect(await lost(1)).toContain("rbac-scale.yaml");
});
