import fc from "fast-check";
import { expect, test } from "vitest";
import { createLoadIndex, type LoadIndex } from "#adapters/cluster/kubernetes/scheduling/load.ts";
import { deviceClass, driver, gpu, resourceClaim, resourceSlice } from "#test/lab/kube-devices.ts";

const node = (name: string, more: object = {}) => ({ metadata: { name }, status: { allocatable: { cpu: "8", pods: "10" } }, ...more });
const ownedBy = (kind: string, name = "web") => ({ ownerReferences: [{ kind, name, controller: true }] });
const annotated = (key: string, value: string) => ({ annotations: { [`cluster-autoscaler.kubernetes.io/${key}`]: value } });
const pod = (name: string, spec: object = {}, metadata: object = {}, status: object = {}) => ({
  metadata: { name, namespace: "default", labels: { app: "web" }, ...ownedBy("ReplicaSet"), ...metadata },
  spec: { containers: [{ resources: { requests: { cpu: "100m" } } }], ...spec },
  status: { phase: "Pending", conditions: [{ type: "PodScheduled", status: "False", reason: "Unschedulable" }], ...status },
});
const onW1 = [{ key: "metadata.name", operator: "In", values: ["w1"] }];
const nodeSelector = { nodeSelectorTerms: [{ matchFields: onW1 }] };
const volume = {
  metadata: { name: "pv" },
  spec: { local: {}, claimRef: { namespace: "default", name: "data" }, nodeAffinity: { required: nodeSelector } },
};
const mounts = { volumes: [{ persistentVolumeClaim: { claimName: "data" } }] };
const claims = { resourceClaims: [{ name: "gpu", resourceClaimName: "c" }] };
const allocated = {
  ...resourceClaim("c", "true"),
  status: { allocation: { nodeSelector, devices: { results: [{ driver, pool: "w1", device: "a" }] } } },
};
const avoids = (app: string) => ({
  affinity: {
    podAntiAffinity: {
      requiredDuringSchedulingIgnoredDuringExecution: [{ labelSelector: { matchLabels: { app } }, topologyKey: "kubernetes.io/hostname" }],
    },
  },
});

/** An index with the Node w1. `put` returns the load after the change. */
function start() {
  const { load, tables } = createLoadIndex();
  const put = (table: keyof LoadIndex["tables"], ...objects: unknown[]) => {
    for (const object of objects) tables[table].set(tables[table].convert(object));
    return load();
  };
  put("nodes", node("w1"));
  return { put, tables, w1: () => load().nodes.get("w1") };
}

test("a bound pod has no successor if nothing would replace it, or something has already", () => {
  const { put, w1 } = start();
  const [bound, deleting] = [{ nodeName: "w1" }, { deletionTimestamp: "2026-01-01T00:00:00Z" }];
  put(
    "pods",
    pod("runs", bound),
    pod("replaced", bound, deleting),
    pod("db-0", bound, { ...deleting, ...ownedBy("StatefulSet") }),
    pod("bare", bound, { ownerReferences: [] }),
    pod("tolerant", { ...bound, tolerations: [{ operator: "Exists" }] }),
  );
  const without = w1()?.pods.filter(({ noSuccessor }) => noSuccessor);
  expect(without?.map(({ name }) => name).sort()).toEqual(["default/bare", "default/replaced", "default/tolerant"]);
});

test("only pods that a new Node would help are pending", () => {
  const { pending } = start().put(
    "pods",
    pod("waits", { priority: -10 }, annotated("pod-scale-up-delay", "1m30s")),
    pod("expendable", { priority: -11 }),
    pod("gated", { schedulingGates: [{ name: "quota" }] }),
    pod("daemon", {}, ownedBy("DaemonSet")),
    pod("deleted", {}, { deletionTimestamp: "2026-01-01T00:00:00Z" }),
    pod("nominated", {}, {}, { nominatedNodeName: "w1" }),
    pod("new", {}, {}, { conditions: [] }),
    pod("without-claim", claims),
  );
  expect(pending).toMatchObject([{ name: "default/waits", delayMs: 90_000, priority: -10 }]);
});

test("successive Jobs of a CronJob are one workload with one shape", () => {
  const jobs = ["night-29970000", "night-29971440", "night-20261224"];
  const { pending } = start().put("pods", ...jobs.map((job) => pod(job, {}, { ...ownedBy("Job", job), labels: { "job-name": job } })));
  expect(pending.map(({ workload }) => workload)).toEqual(["default/CronJob/night", "default/CronJob/night", "default/Job/night-20261224"]);
  expect(new Set(pending.map(({ shape }) => shape)).size).toBe(1);
});

test("pods with a host port, or that avoid each other, need a Node each", () => {
  const { pending } = start().put(
    "pods",
    pod("a", { containers: [{ ports: [{ hostPort: 80 }] }] }),
    pod("b", avoids("web")),
    pod("c", avoids("db")),
  );
  expect(pending.map(({ shape }) => shape.onePerNode)).toEqual([true, true, undefined]);
});

test("DaemonSets reduce the template, other pods what is free, and finished or expendable pods nothing", () => {
  const { put, w1 } = start();
  const here = { nodeName: "w1" };
  put(
    "pods",
    pod("a", here, ownedBy("DaemonSet")),
    pod("b", here),
    pod("c", here, {}, { phase: "Failed" }),
    pod("d", { ...here, priority: -99 }),
  );
  expect(w1()).toMatchObject({
    template: { room: { amounts: { cpu: 7.9, pods: 9 } } },
    free: { amounts: { cpu: 7.8, pods: 8 } },
    pods: [{ name: "default/b" }],
  });
});

test.each([
  [undefined, {}, {}],
  ["it has no controller", {}, { ownerReferences: [] }],
  ["it is marked as a pet", {}, { labels: { "lightsout.dev/pet": "true" } }],
  ["it has local storage", { volumes: [{ name: "tmp", emptyDir: {} }] }, {}],
  ["it has local storage", mounts, {}],
  ["it is marked as not safe to evict", {}, annotated("safe-to-evict", "false")],
  ["it is a job that would lose its work", {}, ownedBy("Job")],
  [undefined, {}, { ...ownedBy("Job"), ...annotated("safe-to-evict", "true") }],
])("says why a pod cannot move: %s", (why, spec, metadata) => {
  const { put, w1 } = start();
  put("pods", pod("a", { nodeName: "w1", ...spec }, metadata));
  put("volumes", volume);
  expect(w1()?.pods.map(({ unmovable }) => unmovable)).toEqual([why]);
});

test("what has not changed stays the same object", () => {
  const { put, tables, w1 } = start();
  put("nodes", node("w2"));
  const before = put("pods", pod("a"));
  tables.pods.replace([tables.pods.convert(pod("a", {}, { resourceVersion: "2" }))]);
  expect(put("nodes", node("w1", { spec: { taints: [{ key: "node.kubernetes.io/not-ready" }] } }))).toBe(before);
  const after = put("pods", pod("b", { nodeName: "w1" }));
  expect(after.pending).toBe(before.pending);
  expect(after.nodes.get("w2")).toBe(before.nodes.get("w2"));
  expect(w1()?.template).toBe(before.nodes.get("w1")?.template);
  expect([before.nodes.get("w1")?.pods.length, w1()?.pods.length]).toEqual([0, 1]);
});

test("a pod needs the Node of its volume until the volume is released", () => {
  const { put } = start();
  put("pods", pod("a", mounts));
  expect(put("volumes", volume).pending[0]?.shape.selectors).toEqual([[onW1]]);
  expect(put("volumes", { ...volume, status: { phase: "Released" } }).pending[0]?.shape.selectors).toEqual([]);
});

test("an allocated device is not free, also as an extended resource, and further pods of its claim need its Node", () => {
  const { put, tables, w1 } = start();
  put("slices", resourceSlice("w1", [gpu("old")]), resourceSlice("w1", [gpu("a"), gpu("b")], 2));
  put("pods", pod("a", claims));
  put("claims", resourceClaim("c", "true"));
  const { pending } = put("classes", deviceClass({ extendedResourceName: "example.com/gpu" }));
  expect(pending[0]?.shape.devices).toEqual([[{ deviceClass: "gpu", selectors: [`device.driver == "${driver}"`, "true"], count: 1 }]]);
  expect(put("claims", allocated).pending[0]?.shape).toMatchObject({ devices: [], selectors: [[onW1]] });
  expect(w1()?.free).toMatchObject({ amounts: { "example.com/gpu": 1 }, devices: [{ name: "b" }] });
  tables.claims.replace([]);
  expect(w1()?.free).toMatchObject({ amounts: { "example.com/gpu": 2 }, devices: [{ name: "a" }, { name: "b" }] });
});

test("objects with any value in any place give a load that is valid JSON", () => {
  const spec = { ...mounts, ...claims, ...avoids("web"), tolerations: [{ key: "a" }] };
  const objects = [
    ["nodes", node("w1")],
    ["pods", pod("a", spec)],
    ["pods", pod("b", { ...spec, nodeName: "w1" })],
    ["volumes", volume],
    ["slices", resourceSlice("w1", [gpu("a")])],
    ["claims", allocated],
    ["classes", deviceClass({ extendedResourceName: "a/b" })],
  ] as const;
  const hostile = [null, "", "1e999", -1, [], [null], { toString: 1, constructor: "1" }, JSON.parse('{"__proto__":"1"}')];
  fc.assert(
    fc.property(fc.nat(60), fc.constantFrom(...hostile), (place, value) => {
      const { put, w1 } = start();
      for (const [table, object] of objects) {
        let at = 0;
        const { pending } = put(
          table,
          JSON.parse(JSON.stringify(object), (_, original) => (at++ === place ? value : original)),
        );
        expect(JSON.stringify([pending, w1() ?? 0])).not.toContain("null");
      }
    }),
    { numRuns: 1000 },
  );
});
