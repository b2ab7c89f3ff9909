import { expect, test } from "vitest";
import { waitForDetach } from "#adapters/cluster/kubernetes/detach.ts";
import { hourMs } from "#events";
import { createRack, owner, until } from "./rack.ts";

const mounts = [{ name: "data", persistentVolumeClaim: { claimName: "data" } }];
const volume = (source = {}) => ({
  apiVersion: "v1",
  kind: "PersistentVolume",
  metadata: { name: "pv" },
  spec: { claimRef: { namespace: "default", name: "data" }, accessModes: ["ReadWriteOnce"], ...source },
});

test("reads the errors of replicas and attachments, and knows a detach that has begun", async () => {
  const { api, cluster } = await createRack();
  const pod = api.addPod({ name: "db", node: "w1", owner: "StatefulSet", volumes: mounts });
  const containerStatuses = [{ name: "main", state: { waiting: { reason: "CrashLoopBackOff", message: "back-off 5m0s" } } }];
  api.put("pods", { ...pod, status: { phase: "Running", containerStatuses } });
  for (const owner of ["Job", "DaemonSet", "none"]) api.addPod({ name: owner.toLowerCase(), node: "w1", owner });
  expect((await cluster.podsAndReplicas("m1")).replicas).toMatchObject([
    {
      workload: "default/StatefulSet/db",
      wasReady: false,
      claims: ["default/data"],
      error: "container main: CrashLoopBackOff: back-off 5m0s",
    },
  ]);

  api.put("persistentvolumes", volume());
  api.addVolumeAttachment({ node: "w1", volume: "pv" });
  expect(await cluster.attachments("m1", undefined, { exceptDetaching: true })).toEqual(["pv"]);
  const [attachment] = api.attachments();
  const metadata = { ...attachment.metadata, deletionTimestamp: "2027-01-01T00:00:00Z" };
  api.put("volumeattachments", { ...attachment, metadata, status: { detachError: { message: "timed out" } } });
  expect(await cluster.attachments("m1", undefined, { exceptDetaching: true })).toEqual([]);
  expect(await cluster.claimedVolumes()).toEqual([
    { name: "pv", claim: "default/data", isExclusive: true, attachments: [{ node: "w1", isDetaching: true, error: "timed out" }] },
  ]);
});

test("a drain checks the attachments, and succeeds even if one stays", async () => {
  const { api, cluster } = await createRack();
  api.addVolumeAttachment({ node: "w1", volume: "pv" });
  expect(await cluster.drain("m1", { deadlineMs: 1000, detachMs: 1 })).toMatchObject({ left: [] });
  expect(api.requests.some(({ path }) => path.includes("volumeattachments"))).toBe(true);
});

const inTree = ["kubernetes.io/iscsi/192.0.2.1:iqn.2027-01.example:db:1"];
const staying = [{ metadata: { name: "agent", namespace: "default" }, spec: { volumes: mounts } }];

test.each([
  ["no volume", {}, 0],
  ["a volume that detaches", { attachedUntil: 10_000 }, 10_000],
  ["a volume that stays", { attachedUntil: Infinity }, 60_000],
  ["the volume of a remaining pod", { attachedUntil: Infinity, pods: staying }, 0],
  ["an in-tree volume", { volumesInUse: inTree }, 60_000],
  ["the in-tree volume of a remaining pod", { volumesInUse: inTree, pods: staying }, 0],
  ["a silent Node", { attachedUntil: Infinity, status: "Unknown" }, 0],
])("the wait after a drain, with %s", async (_, { attachedUntil = 0, pods = [], status = "True", volumesInUse = [] }, expectedMs) => {
  let now = 0;
  const clock = { mono: () => now, sleep: async (ms: number) => (now += ms) };
  const node = {
    metadata: { name: "w1", uid: "u", resourceVersion: "1" },
    status: { conditions: [{ type: "Ready", status }], volumesInUse },
  };
  const client = { call: async () => node, list: async ({ path }) => ({ items: path.includes("/pods") ? pods : [volume({ iscsi: {} })] }) };
  const attachments = async () => (now < attachedUntil ? ["pv"] : []);
  await waitForDetach({ client, nodeOf: () => "w1" }, "m1", { attachments, clock, withinMs: 60_000, everyMs: 5000 });
  expect(now).toBe(expectedMs);
});

test("a drain ends only when the volume of its pod is detached", async () => {
  const { api, cluster } = await createRack();
  api.put("persistentvolumes", volume());
  api.addPod({ name: "db-0", node: "w1", owner: "StatefulSet", volumes: mounts });
  api.addVolumeAttachment({ node: "w1", volume: "pv" });
  await cluster.cordon("m1", owner("r1"));
  expect(await cluster.drain("m1", { deadlineMs: hourMs, detachMs: hourMs })).toMatchObject({ evicted: ["default/db-0"] });
  expect(api.attachments()).toEqual([]);
});

test("one request reads the pods of a silent Node, and which of them were Ready", async () => {
  const { api, cluster } = await createRack();
  api.addPod({ name: "db-0", node: "w1", owner: "StatefulSet", volumes: mounts });
  api.partition("w1", true);
  await until(() => expect(api.ready("w1")).toBe(false));
  expect(await cluster.podsAndReplicas("m1")).toMatchObject({ pods: [{ name: "db-0" }], replicas: [{ isReady: false, wasReady: true }] });
  expect(api.requests).toHaveLength(1);
});
