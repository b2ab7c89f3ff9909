import { expect, test } from "vitest";
import { indexNodes } from "#adapters/cluster/kubernetes/placement.ts";
import { termOf } from "#adapters/cluster/kubernetes/scheduling/terms.ts";
import { workloadsAmong } from "#functions/shared/rules/upgrade/rollout-workloads.ts";
import { createRack, owner, until } from "./rack.ts";

const enough = 3_600_000;
const nothing = { workloads: [], pods: [], budgets: [] };
const onW1 = { "kubernetes.io/hostname": "w1" };
const claiming = (name: string) => [{ name, persistentVolumeClaim: { claimName: name } }];

async function createSite() {
  const rack = await createRack({ machines: 3 });
  const { api, cluster } = rack;
  const drain = async (approved = {}, deadlineMs = enough) => {
    await cluster.cordon("m1", owner("r1"));
    return await cluster.drain("m1", { deadlineMs, approved: { ...nothing, ...approved } });
  };
  const addLocal = (name: string, more = {}) => {
    api.addLocalVolume({ name, claim: name });
    api.addPod({ name, node: "w1", owner: "StatefulSet", volumes: claiming(name), nodeSelector: onW1, ...more });
  };
  return { ...rack, drain, addLocal };
}

test("Ceph's daemons are evicted only when every other pod is gone or approved", async () => {
  const { api, drain } = await createSite();
  api.addRook(["w1", "w2", "w3"]);
  await until(() => expect(api.object("poddisruptionbudgets", "rook-ceph-osd", "rook-ceph")).toBeDefined());
  api.addPod({ name: "db", node: "w1" });
  api.addPod({ name: "bare", node: "w1", owner: "none" });
  api.addPdb({ name: "db", minAvailable: 1, matchLabels: { app: "db" } });
  const daemons = expect.arrayContaining(["rook-ceph/rook-ceph-osd-0", "rook-ceph/rook-ceph-mon-a"]);
  expect(await drain({ pods: ["default/bare", "default/db"] }, 5000)).toMatchObject({ evicted: [], postponed: daemons });
  expect(await drain({ budgets: ["default/db"] })).toMatchObject({ evicted: [], postponed: daemons });
  expect(await drain({ pods: ["default/bare"], budgets: ["default/db"] })).toMatchObject({ evicted: daemons });
});

test("Longhorn's budget keeps a pinned pod running for a last replica, but not for that pod's own volume", async () => {
  const { api, clock, cluster, drain } = await createSite();
  const volumes = { zigbee: ["w1"] };
  api.addLonghorn({ nodes: ["w1", "w2", "w3"], volumes });
  await until(() => expect(api.pods().filter(({ status }) => status.phase === "Running")).toHaveLength(3));
  await clock.sleep(2000);
  api.addPod({ name: "zigbee", node: "w1", nodeSelector: onW1, volumes: claiming("zigbee") });
  const spec = { attacher: "driver.longhorn.io", nodeName: "w1", source: { persistentVolumeName: "zigbee" } };
  api.put("volumeattachments", { metadata: { name: "zigbee" }, spec, status: { attached: true } });
  expect(await drain({}, 5000)).toMatchObject({ postponed: ["default/zigbee"], budgets: [{ protects: expect.stringMatching(/zigbee$/) }] });

  volumes.zigbee.push("w2");
  const preview = async (approved) => (await cluster.previewDrain("m1", undefined, approved))[0].is;
  expect([await preview(undefined), await preview(nothing)]).toEqual(["protected", "evictable"]);
  const draining = drain();
  await until(() => expect(api.pods("w1")).toHaveLength(1));
  api.remove("volumeattachments", "zigbee");
  expect(await draining).toMatchObject({ evicted: ["default/zigbee", expect.stringContaining("instance-manager")], left: [] });
});

test("a plan and a drain agree on which pods are pinned, and which local volumes an approval covers", async () => {
  const { addLocal, api, cluster, drain } = await createSite();
  const node = api.object("nodes", "w1");
  node.metadata.labels.stick = "zigbee";
  api.put("nodes", node);
  api.addPod({ name: "zigbee", node: "w1", nodeSelector: { stick: "zigbee" } });
  api.addPod({ name: "web", node: "w1" });
  addLocal("db");
  addLocal("pet", { labels: { "lightsout.dev/pet": "true" } });
  addLocal("unsafe", { annotations: { "cluster-autoscaler.kubernetes.io/safe-to-evict": "false" } });
  addLocal("scratch-v", { name: "scratch", volumes: [{ name: "v", ephemeral: {} }] });
  const kept = ["pet", "scratch", "unsafe"];
  const sets = (names) => names.map((name) => `default/StatefulSet/${name}`);
  expect(workloadsAmong((await cluster.podsByMachine()).get("m1"))).toEqual({
    localVolumes: { names: sets(["db"]) },
    pinned: { names: ["default/ReplicaSet/zigbee"] },
    needApproval: { names: sets(kept) },
  });
  const workloads = sets(["db", ...kept]);
  const { evicted, irreplaceable, postponed } = await drain({ workloads });
  expect([evicted, postponed, irreplaceable.length]).toEqual([["default/web"], ["default/zigbee", "default/db"], 3]);
  expect((await drain({ workloads, pods: irreplaceable })).evicted).toEqual(postponed);
});

test("an approved workload that returns in spite of the cordon is evicted only once", async () => {
  const { addLocal, api, cluster } = await createSite();
  addLocal("db");
  api.addPod({ name: "slow", node: "w1", unmountMs: 30_000, annotations: { "cluster-autoscaler.kubernetes.io/daemonset-pod": "true" } });
  const approved = { ...nothing, workloads: ["default/StatefulSet/db"] };
  expect((await cluster.drain("m1", { deadlineMs: enough, approved })).irreplaceable).toEqual(["default/db"]);
  expect(api.requests.filter(({ path }) => path.endsWith("/db/eviction"))).toHaveLength(1);
});

test("a refusal is reported only after 30 seconds", async () => {
  const { api, clock, cluster } = await createSite();
  await cluster.cordon("m1", owner("r1"));
  const protect = (minAvailable) => api.addPdb({ name: "db", minAvailable, matchLabels: { app: "db" } });
  api.addPod({ name: "db", node: "w1" });
  protect(1);
  const began = clock.mono();
  await cluster.drain("m1", { deadlineMs: enough, onBlocked: async () => protect(0) });
  expect(clock.mono() - began).toBeGreaterThan(30_000);
});

test("a volume on each of 10,000 Nodes is not compared with every Node", () => {
  let reads = 0;
  const counting = {
    get(labels, key) {
      reads += 1;
      return labels[key];
    },
  };
  const names = Array.from({ length: 10_000 }, (_, at) => `n${at}`);
  const fitsElsewhere = indexNodes(names.map((name) => new Proxy({ "metadata.name": name, zone: "a", lvm: name }, counting)));
  expect(names.some((name) => fitsElsewhere([termOf({ zone: "a", lvm: name })], name))).toBe(false);
  expect(names.every((name) => fitsElsewhere([termOf({ zone: "a" })], name))).toBe(true);
  expect(reads).toBeLessThan(10 * names.length);
});
