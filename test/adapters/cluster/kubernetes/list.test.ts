import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { createKubernetesCluster } from "#adapters/cluster/kubernetes/mod.ts";
import { podRead } from "#adapters/cluster/kubernetes/pods.ts";
import { systemClock } from "#events";
import { createRack } from "./rack.ts";

test("reads all pages of a collection", async () => {
  const { api, cluster } = await createRack();
  for (let made = 0; made < 1100; made += 1) {
    api.put("volumeattachments", {
      apiVersion: "storage.k8s.io/v1",
      kind: "VolumeAttachment",
      metadata: { name: `a${made}` },
      spec: { nodeName: made === 1099 ? "w1" : "elsewhere", source: { persistentVolumeName: `pv-${made}` } },
    } as never);
  }
  expect(await cluster.attachments("m1")).toEqual(["pv-1099"]);
  expect(api.requests.filter(({ path }) => path.includes("volumeattachments"))).toHaveLength(3);
});

test("counts the pods of a workload on all nodes, except those that are terminating", async () => {
  const { api, cluster } = await createRack();
  const pod = (name: string, metadata: object = {}, namespace = "default") =>
    api.put("pods", {
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name, namespace, ownerReferences: [{ kind: "ReplicaSet", name: "web", controller: true }], ...metadata },
      spec: { nodeName: "w1" },
      status: { phase: "Running" },
    } as never);
  pod("web-1");
  pod("web-2", { deletionTimestamp: "2026-01-01T00:00:00Z" });
  pod("web-3", {}, "other");
  pod("alone", { ownerReferences: [] });
  expect(await cluster.replicas(["default/ReplicaSet/web", "default/alone", "default/Job/gone"])).toEqual(
    new Map([
      ["default/ReplicaSet/web", 1],
      ["default/alone", 1],
      ["default/Job/gone", 0],
    ]),
  );
});

test("the size of a workload is in machines, also for its pods that are not scheduled", async () => {
  const { api, cluster } = await createRack();
  const jobs = { packed: ["w1", "w1", "w1", "w2"], displaced: ["w1", "w1", "", ""], pending: ["", "", ""], gone: [] };
  for (const [name, nodes] of Object.entries(jobs)) {
    for (const [index, nodeName] of nodes.entries()) {
      const metadata = { name: `${name}-${index}`, namespace: "default", ownerReferences: [{ kind: "Job", name, controller: true }] };
      api.put("pods", { metadata, spec: { nodeName }, status: { phase: nodeName ? "Running" : "Pending" } } as never);
    }
  }
  expect([...(await cluster.workloadSizes(Object.keys(jobs).map((name) => `default/Job/${name}`))).values()]).toEqual([2, 2, 3, 0]);
});

test("counts only the Ready pods on other machines as cover for a machine", async () => {
  const { api, cluster } = await createRack();
  const ownerReferences = [{ kind: "ReplicaSet", name: "web", controller: true }];
  for (const nodeName of ["w1", "elsewhere"]) {
    for (const status of ["True", "False"]) {
      const metadata = { name: `${nodeName}-${status}`, namespace: "default", ownerReferences };
      api.put("pods", { metadata, spec: { nodeName }, status: { phase: "Running", conditions: [{ type: "Ready", status }] } } as never);
    }
  }
  const without = async (readyWithout: string) => [
    ...(await cluster.replicas(["default/ReplicaSet/web"], undefined, { readyWithout })).values(),
  ];
  expect([await without("m1"), await without("m2")]).toEqual([[1], [2]]);
});

test.each<[string, object, string | undefined]>([
  ["works on GPUs", { containers: [{ resources: { limits: { "nvidia.com/gpu": "1" } } }] }, "gpu"],
  ["claims a device", { resourceClaims: [{ name: "gpu" }] }, "gpu"],
  ["is privileged", { initContainers: [{ securityContext: { privileged: true } }] }, "privileged"],
  ["sees the host's processes", { hostPID: true }, "privileged"],
  ["writes into the host's folders", { volumes: [{ name: "v", hostPath: { path: "/dev" } }] }, "privileged"],
  ["is bound to its host by name", { nodeSelector: { "kubernetes.io/hostname": "w1" } }, "pinned"],
  [
    "has an affinity to its host's name",
    {
      affinity: {
        nodeAffinity: {
          requiredDuringSchedulingIgnoredDuringExecution: {
            nodeSelectorTerms: [{ matchExpressions: [{ key: "kubernetes.io/hostname", operator: "In", values: ["w1"] }] }],
          },
        },
      },
    },
    "pinned",
  ],
  ["has a part of a GPU", { containers: [{ resources: { limits: { "nvidia.com/mig-1g.10gb": "1" } } }] }, "gpu"],
  ["has none of these", { containers: [{ resources: { limits: { cpu: "1", "nvidia.com/gpu": "0" } } }] }, undefined],
])("the risk of a pod to its host is read from its spec: a pod that %s", (_, spec, risk) => {
  expect(podRead({ metadata: { name: "a", namespace: "b" }, spec }, new Set())?.risk).toBe(risk);
});

test("a list that never ends causes an error with the size seen and the limit", async () => {
  const { api, cluster } = await createRack();
  const page = Array(500).fill({});
  let token = 0;
  api.intercept(() => ({ code: 200, body: { metadata: { continue: String(token++) }, items: page } }));
  await expect(cluster.pods("m1")).rejects.toMatchObject({
    code: "LO_CLUSTER_PROTOCOL",
    effect: "none",
    message: expect.stringMatching(
      /^m1: list pods: \/api\/v1\/pods.*has more than 200500 objects on 401 pages, and Lightsout reads at most 200000/,
    ),
  });
});

/** A cluster whose API server does this with every request. */
async function against(answer: RequestListener, request?: number, clock = systemClock) {
  const server = createServer(answer).listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const at = `{server: "http://127.0.0.1:${port}", insecure-skip-tls-verify: true}`;
  const text = `{clusters: [{name: c, cluster: ${at}}], contexts: [{name: x, context: {cluster: c}}], current-context: x}`;
  const names = { nodeOf: (machine: string) => machine, machineOf: (node: string) => node };
  const cluster = createKubernetesCluster({ kubeconfig: { text }, site: "lab", ...names, clock, timeouts: { request } });
  onTestFinished(async () => {
    await cluster.close();
    server.closeAllConnections();
    server.close();
  });
  return cluster;
}

test("a server that sends one byte at a time is dropped at the deadline", async () => {
  const cluster = await against((_, response) => {
    const drip = setInterval(() => response.write(" "), 10);
    response.on("close", () => clearInterval(drip));
  }, 200);
  const late = { code: "LO_CLUSTER_UNREACHABLE", effect: "none", message: expect.stringContaining("no answer within 200ms") };
  await expect(cluster.node("w1")).rejects.toMatchObject(late);
  await expect(cluster.nodes()).rejects.toMatchObject(late);
});

test("an answer that never ends causes an error with the size seen and the limit", async () => {
  const cluster = await against((_, response) => {
    const more = () => {
      while (!response.destroyed && response.write(" ".repeat(1_048_576)));
      response.once("drain", more);
    };
    more();
  });
  const long = /^w1: read node: \/api\/v1\/nodes\/w1: it sends \d+ bytes or more, but at most 33554432 are allowed$/;
  await expect(cluster.node("w1")).rejects.toMatchObject({ code: "LO_CLUSTER_PROTOCOL", message: expect.stringMatching(long) });
});

test("huge pods are read in smaller pages and do not block other reads", async () => {
  const asked: string[] = [];
  const cluster = await against((request, response) => {
    const limit = new URL(request.url ?? "", "http://api").searchParams.get("limit") ?? "";
    asked.push(limit);
    const items = [{ metadata: { name: "train-0", namespace: "ml" }, spec: { nodeName: "w1" }, status: {} }];
    // Five hundred of them exceed the limit.
    const padding = " ".repeat(limit === "500" ? 34 * 1_048_576 : 0);
    response.setHeader("content-type", "application/json").end(`{"metadata":{},"items":${JSON.stringify(items)}${padding}}`);
  });
  expect((await cluster.pods("w1")).map(({ name }) => name)).toEqual(["train-0"]);
  expect(asked).toEqual(["500", "50"]);
});

test.each([
  ["True", "True", { ready: true }],
  ["False", "True", { wasReady: true }],
  ["False", "False", {}],
])("the pod of a DaemonSet with Ready=%s and ContainersReady=%s reads %j", (isReady, containers, expected) => {
  const metadata = { name: "a", namespace: "b", ownerReferences: [{ controller: true, kind: "DaemonSet", name: "a" }] };
  const conditions = [
    { type: "Ready", status: isReady },
    { type: "ContainersReady", status: containers },
  ];
  const { ready, wasReady } = podRead({ metadata, status: { conditions } }, new Set()) ?? {};
  expect({ ready, wasReady }).toEqual(expected);
});

test("a cordon outlasts an admission webhook that takes 30 seconds", async () => {
  const timers = [];
  const sleep = (ms, signal) =>
    new Promise((resolve, reject) => {
      timers.push({ ms, resolve });
      signal?.addEventListener("abort", reject);
    });
  const node = { metadata: { name: "w1", uid: "n", resourceVersion: "1" }, spec: {}, status: {} };
  const answer = ({ method }, response) => {
    if (method === "PATCH") for (const timer of timers) if (timer.ms <= 30_000) timer.resolve();
    response.end(JSON.stringify(node));
  };
  const cluster = await against(answer, undefined, { ...systemClock, sleep });
  expect(await cluster.cordon("w1", { run: "r1", inherited: [] })).toBe("ours");
});
