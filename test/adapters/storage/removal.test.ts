import { expect, onTestFinished, test } from "vitest";
import { createKubernetesCluster } from "#adapters/cluster/kubernetes/mod.ts";
import { createStorage } from "#adapters/storage/mod.ts";
import { systemClock } from "#events";
import { createKubeApi } from "#test/lab/kube-api.ts";

const status = (isReady: boolean) => ({ conditions: [{ type: "Ready", status: isReady ? "True" : "Unknown" }] });
const nodes = ["a", "b", "down"].map((name) => ({ metadata: { name }, status: status(name !== "down") }));
const replica = (nodeID: string, spec: object = {}, metadata: object = {}) => ({
  metadata: { namespace: "storage", ...metadata },
  spec: { nodeID, volumeName: "db", healthyAt: "2026-01-01T00:00:00Z", failedAt: "", ...spec },
});
const daemon = (id: string, nodeName: string, labels: object = {}) => ({
  metadata: { namespace: "rook-ceph", labels: { ceph_daemon_id: id, ...labels } },
  spec: { nodeName },
  status: status(nodeName !== "down"),
});

/** The effects of removing the Node `a`. Collections are named by the last word of their path. */
async function effectsOf(collections: Record<string, readonly unknown[]>, kind: "auto" | "ceph" = "auto") {
  const readObjects = async (path: string) => collections[path.split(/[/-]/).at(-1) ?? ""];
  return (await createStorage({ readObjects, kind, clock: systemClock }).removalEffects?.("a")) ?? expect.unreachable();
}

test.each([
  ["healthy", replica("b"), []],
  ["on the same Node", replica("a"), ["db"]],
  ["on a Node that is down", replica("down"), ["db"]],
  ["on a deleted Node", replica("gone"), ["db"]],
  ["being rebuilt", replica("b", { healthyAt: "" }), ["db"]],
  ["failed", replica("b", { failedAt: "2026-01-02T00:00:00Z" }), ["db"]],
  ["being deleted", replica("b", {}, { deletionTimestamp: "2026-01-02T00:00:00Z" }), ["db"]],
  ["of another volume", replica("b", { volumeName: "logs" }), ["db"]],
])("Longhorn: the other replica is %s", async (_, other, atRisk) => {
  expect(await effectsOf({ nodes, replicas: [replica("a"), other] })).toMatchObject([{ atRisk }]);
});

test("Longhorn: the eviction command names the namespace, and disables scheduling as the webhook requires", async () => {
  const [effect] = await effectsOf({ nodes, replicas: [replica("a")] });
  expect(effect?.fix).toContain(
    `kubectl -n storage patch nodes.longhorn.io a --type merge -p '{"spec":{"allowScheduling":false,"evictionRequested":true}}'`,
  );
});

test("Ceph: running and drained OSDs are at risk, and portable ones are not", async () => {
  const drained = { ...daemon("1", "a"), spec: { nodeSelector: { "kubernetes.io/hostname": "a" } } };
  const osd = [daemon("0", "a"), drained, daemon("2", "a", { portable: "true" }), daemon("3", "b")];
  const fix = expect.stringContaining("ceph osd out osd.0 osd.1");
  expect(await effectsOf({ cephclusters: [{}], osd, mon: [] })).toMatchObject([{ atRisk: ["osd.0", "osd.1"], fix }]);
});

test.each([
  [["a", "b", "c"], []],
  [["a", "b", "down"], ["mon.a"]],
  [["a", "b"], ["mon.a"]],
])("Ceph: with monitors on %j, at risk are %j", async (hosts, atRisk) => {
  expect(await effectsOf({ cephclusters: [{}], osd: [], mon: hosts.map((host) => daemon(host, host)) })).toMatchObject([{ atRisk }]);
});

test("a Node without storage has no effects, and storage that cannot be read is an error", async () => {
  expect(await effectsOf({ replicas: [replica("b")] })).toEqual([]);
  await expect(effectsOf({}, "ceph")).rejects.toThrow("the cluster has none");
  await expect(effectsOf({ cephclusters: [{}] })).rejects.toThrow("cannot be listed");
});

const volume = (type: string) => ({ metadata: { name: "photos" }, spec: { dataLayout: { type, dataChunks: 2, parityChunks: 1 } } });
const shard = (nodeID: string, state = "normal") => ({ spec: { shardGroupName: "photos", nodeID }, status: { state } });

test.each([
  ["are enough", [shard("b"), shard("b")], []],
  ["include a failed one", [shard("b"), shard("b", "failed")], ["photos"]],
  ["include one that is being replaced", [shard("b"), shard("b", "replacing")], ["photos"]],
  ["include one on a Node that is down", [shard("b"), shard("down")], ["photos"]],
  ["include a second one on this Node", [shard("b"), shard("a")], ["photos"]],
])("Longhorn: the other shards of an erasure-coded volume %s", async (_, others, atRisk) => {
  expect(await effectsOf({ nodes, replicas: [], volumes: [volume("sharded")], shards: [shard("a"), ...others] })).toMatchObject([
    { atRisk },
  ]);
});

/** A cluster with Longhorn and one volume. Without `shards`, reading them is forbidden. */
async function withVolume(type: string, shards?: readonly unknown[]) {
  const api = await createKubeApi({ hosts: [], clock: systemClock });
  const options = { kubeconfig: { text: api.kubeconfig }, site: "lab", nodeOf: String, machineOf: String, clock: systemClock };
  const cluster = createKubernetesCluster(options);
  onTestFinished(() => cluster.close().then(api.close));
  api.intercept(({ path }) => {
    if (!path.includes("longhorn.io")) return undefined;
    const items = path.includes("/shards") ? shards : path.includes("/volumes") ? [volume(type)] : [];
    return items ? { code: 200, body: { items } } : { code: 403, body: { kind: "Status", reason: "Forbidden" } };
  });
  return createStorage({ readObjects: cluster.readObjects, kind: "longhorn", clock: systemClock });
}

test("Longhorn: a Node with a shard holds storage, and a replicated volume needs no permission for shards", async () => {
  expect([...(await (await withVolume("sharded", [shard("a")])).nodes())]).toEqual([["a", "it has a Longhorn shard of photos"]]);
  for (const type of ["", "replicated"]) expect(await (await withVolume(type)).removalEffects?.("a")).toEqual([]);
});

test.each([
  ["of an unknown layout", "striped", [], "upgrade Lightsout"],
  ["whose shards are not found", "sharded", [], "Move the data"],
  ["whose shards may not be read", "sharded", undefined, "rbac.yaml"],
])("Longhorn: a volume %s may be on any Node", async (_, type, shards, fix) => {
  const storage = await withVolume(type, shards);
  expect(await storage.removalEffects?.("a")).toMatchObject([{ atRisk: ["photos"], fix: expect.stringContaining(fix) }]);
  await expect(storage.nodes()).rejects.toThrow(`which Nodes have the data of the Longhorn volume photos (layout ${type})`);
});
