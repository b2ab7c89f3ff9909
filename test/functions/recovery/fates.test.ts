import { expect, test } from "vitest";
import { podRead } from "#adapters/cluster/kubernetes/pods.ts";
import { loadOf } from "#adapters/cluster/kubernetes/scheduling/read-once.ts";
import { findConfined } from "#functions/recovery/rules/confined.ts";
import { fatesOf } from "#functions/recovery/rules/fates.ts";
import { forecastRows } from "#functions/recovery/rules/forecast.ts";
import { findStuckPods } from "#functions/recovery/rules/stuck-pods.ts";
import { claims, node, pods } from "#test/peers/planner-cases.ts";

const spare = { machine: "s", template: loadOf([node("s", 4)], []).nodes.get("s").template, bootMs: 1, wakes: 0 };
const noRoom = "waits for this machine (no other machine has room for it)";
const unknown = "moves early, if another machine can run it";

test.each([
  ["a full cluster", {}, { cpu: 4 }, {}, noRoom],
  ["a sleeping spare", {}, { cpu: 4 }, { sleepers: [spare] }, "moves early, and wakes the spare s"],
  ["a spare of unknown size", {}, { cpu: 4 }, { hasUnknownSpares: true }, unknown],
  ["a high priority", { priority: 10 }, { cpu: 4 }, {}, unknown],
  ["a placeholder with a low priority", {}, { cpu: 4, priority: -1 }, {}, unknown],
  ["equal priorities", { priority: 10 }, { cpu: 4, priority: 10 }, {}, noRoom],
  ["a resource that no Node shows", { gpu: 1 }, {}, {}, unknown],
  ["DRA devices that were not listed", claims("c"), {}, { lacksDevices: true }, unknown],
])("the fate of a pod with %s", (_, own, other, more, text) => {
  const [pod] = pods("web", 1, { nodeName: "a", ...own });
  const { nodes } = loadOf([node("a", 4), node("b", 4)], [pod, ...pods("other", 1, { nodeName: "b", ...other })]);
  const owned = [{ ...podRead(pod, new Set()), hasStorage: false, controller: "replicas" }];
  const around = { nodes, coming: [], sleepers: [], selects: () => false, ...more };
  expect(forecastRows(owned, fatesOf({ nodes: ["a"], evictsEarly: true, canFence: true }, owned, around))).toMatchObject([{ text }]);
});

test("a workload is confined to the places that all its possible Nodes share", () => {
  const pinned = (nodeName) => ({ nodeName, nodeSelector: { "kubernetes.io/hostname": nodeName } });
  const load = loadOf(
    [node("a", 8, { disk: "ssd" }, { "nvidia.com/gpu": "1" }), node("b", 8, { disk: "ssd" }), node("c", 8)],
    [
      ...pods("model", 1, { nodeName: "a", gpu: 1 }),
      ...pods("cache", 1, { nodeName: "b", nodeSelector: { disk: "ssd" } }),
      ...pods("web", 1, { nodeName: "a" }),
      ...["a", "c"].map((name, at) => pods("db", 2, pinned(name))[at]),
    ],
  );
  expect(Object.fromEntries(findConfined(load, (name) => [name, name === "c" ? "switch:2" : "switch:1"]))).toEqual({
    a: ["default/ReplicaSet/model"],
    "switch:1": ["default/ReplicaSet/model", "default/ReplicaSet/cache"],
  });
});

test.each([
  ["a stateless replica", {}, [false]],
  ["an evicted stateless replica", { deleting: true }, []],
  ["a replica that tolerates an unreachable Node", { staysFor: "toleration" }, [true]],
  ["an evicted replica with a volume", { deleting: true, hasStorage: true }, [true]],
  ["the pod of a StatefulSet", { controller: "other", owner: "StatefulSet/a" }, [true]],
  ["a pod that tolerates the fence", { controller: "other", toleratesOutOfService: true }, [false]],
  ["a pod without an owner", { controller: "other", owner: undefined }, [false]],
  ["Longhorn's instance manager", { controller: "other", hasStorage: true, ofMachine: true }, []],
])("whether %s is stuck, and needs a fence", (_, facts, expected) => {
  const replica = { name: "a", namespace: "default", owner: "ReplicaSet/a", controller: "replicas", hasStorage: false, phase: "Running" };
  expect(findStuckPods([{ ...replica, ...facts }]).map(({ needsFence }) => needsFence)).toEqual(expected);
});

const timeout = "moves when Kubernetes evicts it";
const ofJob = (job) => ({ owner: "Job/a", controller: "other", job });

test.each([
  ["a Deployment with a host path", { hasStorage: true, holdsNoVolume: true }, timeout, false],
  ["a Deployment with Recreate", { controller: "recreate" }, timeout, false],
  ["a Deployment with a claim", { hasStorage: true }, "it needs a fence", true],
  ["a plain Job", ofJob({ waitsForEnd: false, retries: true }), timeout, false],
  ["a Job without retries", ofJob({ waitsForEnd: false, retries: false }), "is not replaced (its Job would not retry it)", false],
  ["a Job with a failure policy", ofJob({ waitsForEnd: true, retries: true }), "it needs a fence", true],
  ["a Job that cannot be read", ofJob(undefined), "may need a fence", true],
])("the forecast and the request for a fence agree about %s", (_, facts, text, needsFence) => {
  const pod = { name: "a", namespace: "default", owner: "ReplicaSet/a", controller: "replicas", phase: "Running", ...facts };
  expect(forecastRows([pod], fatesOf({ nodes: ["a"], evictsEarly: false, canFence: false }, [pod]))[0].text).toContain(text);
  expect(findStuckPods([pod])).toMatchObject([{ needsFence }]);
  expect(findStuckPods([{ ...pod, deleting: true }])).toHaveLength(Number(needsFence));
});
