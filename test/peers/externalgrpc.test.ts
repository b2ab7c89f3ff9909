// @module-tag peer

import { spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { expect, onTestFinished, test } from "vitest";
import { startScaled } from "#test/adapters/autoscaler/scene.ts";
import { recording, serveFixedGroup } from "#test/adapters/autoscaler/wire.ts";
import { toLines } from "#test/grpc.ts";
import { createLabCertificate } from "#test/lab/kube-cert.ts";
import { withCheckouts } from "./peer.ts";

const python = withCheckouts("AUTOSCALER_SOURCES");

/** Returns a function that makes one call, and gives its answer and its bytes. */
function startClient(address: string, login: object) {
  const child = spawn(python ?? "", [join(import.meta.dirname, "externalgrpc.py"), address]);
  onTestFinished(() => void child.kill());
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  child.stdin.write(`${JSON.stringify(login)}\n`);
  return async (name: string, request: object = {}, generation = "old") => {
    child.stdin.write(`${JSON.stringify([generation, name, request])}\n`);
    return JSON.parse((await lines.next()).value ?? expect.unreachable((await child.stderr.toArray()).join("")));
  };
}

test.skipIf(!python)("the recorded bytes are what grpcio sends and reads with the messages of cluster-autoscaler", async () => {
  const [server, client] = [createLabCertificate("lightsout"), createLabCertificate("autoscaler", "client")];
  const { address, orders } = await serveFixedGroup({ ...server, ca: client.ca });
  const exchange = startClient(address, { ...client, ca: server.ca });
  const [id, node] = ["big", { name: "gpu", providerID: "id-1", labels: { a: "b" } }];
  const defaults = (end: string, of: (seconds: number) => unknown) => ({
    scaleDownUtilizationThreshold: 0.5,
    [`scaleDownUnneeded${end}`]: of(600),
    [`scaleDownUnready${end}`]: of(1200),
    [`MaxNodeProvision${end}`]: of(9000),
  });
  const calls = [
    ...["Refresh", "Cleanup", "GPULabel", "GetAvailableGPUTypes", "PricingNodePrice", "PricingPodPrice", "NodeGroups"].map((name) => [
      name,
    ]),
    ...["NodeGroupTargetSize", "NodeGroupNodes", "NodeGroupTemplateNodeInfo"].map((name) => [name, { id }]),
    ["NodeGroupTemplateNodeInfo", { id }, "new"],
    ["NodeGroupForNode", { node }],
    ["NodeGroupForNode", { node: { name: "other-1" } }],
    ["NodeGroupGetOptions", { id, defaults: defaults("Time", (seconds) => ({ duration: `${seconds}000000000` })) }],
    ["NodeGroupGetOptions", { id, defaults: defaults("Duration", (seconds) => `${seconds}s`) }, "new"],
    ["NodeGroupIncreaseSize", { id, delta: 3 }],
    ["NodeGroupDecreaseTargetSize", { id, delta: -1 }],
    ["NodeGroupDecreaseTargetSize", { id, delta: -2 }],
    ["NodeGroupDeleteNodes", { id, nodes: [node] }],
  ];
  const seen = [];
  for (const [name, request = {}, generation = "old"] of calls)
    seen.push({ generation, request, ...(await exchange(name, request, generation)), orders: orders.splice(0) });
  await expect(toLines(seen)).toMatchFileSnapshot(recording);
});

test.skipIf(!python)("grpcio scales a pool to zero and back with the messages of cluster-autoscaler", async () => {
  const { listen, login, providerId: providerID, scene } = await startScaled();
  const exchange = startClient(listen, login);
  const call = async (...args: Parameters<typeof exchange>) => (await exchange(...args)).answer;
  const [id, node] = ["big", { name: "gpu", providerID, labels: { a: "b" } }];
  const instances = async () => (await call("NodeGroupNodes", { id })).instances;

  expect([await call("Refresh"), await call("Cleanup"), await call("GPULabel")]).toEqual([{}, {}, { label: "nvidia.com/gpu.present" }]);
  expect(await call("GetAvailableGPUTypes")).toEqual({ gpuTypes: { true: {} } });
  for (const name of ["PricingNodePrice", "PricingPodPrice"]) expect((await call(name)).error).toMatch(/^UNIMPLEMENTED/);
  expect((await call("NodeGroups")).nodeGroups).toMatchObject([{ id, minSize: 0, maxSize: 1 }]);
  expect((await call("NodeGroupForNode", { node })).nodeGroup.id).toBe(id);
  expect((await call("NodeGroupForNode", { node: { name: "other-1" } })).nodeGroup.id).toBe("");
  expect(await instances()).toMatchObject([{ id: providerID, status: { instanceState: "instanceRunning", errorInfo: { errorCode: "" } } }]);
  expect([await call("NodeGroupDecreaseTargetSize", { id, delta: -1 }), await call("NodeGroupTargetSize", { id })]).toEqual([
    {},
    { targetSize: 1 },
  ]);

  const generations = [
    ["old", "Time", (seconds: number) => ({ duration: `${seconds}000000000` })],
    ["new", "Duration", (seconds: number) => `${seconds}s`],
  ] as const;
  for (const [generation, end, of] of generations) {
    const kept = { scaleDownUtilizationThreshold: 0.5, [`scaleDownUnready${end}`]: of(1200), [`MaxNodeProvision${end}`]: of(9000) };
    const answer = await call("NodeGroupGetOptions", { id, defaults: { ...kept, [`scaleDownUnneeded${end}`]: of(600) } }, generation);
    expect(answer.nodeGroupAutoscalingOptions).toMatchObject({ ...kept, [`scaleDownUnneeded${end}`]: of(7200) });
  }

  await scene.lightsout.ports.cluster.settle("gpu", { labels: {}, taints: { dedicated: "gpu:NoSchedule" } });
  expect([await call("NodeGroupDeleteNodes", { id, nodes: [node] }), await call("NodeGroupTargetSize", { id })]).toEqual([
    {},
    { targetSize: 0 },
  ]);
  expect((await scene.ended("gpu", "sleep")).last).toMatchObject({ status: "ok" });
  await scene.until("it can be woken", async () => (await call("NodeGroups")).nodeGroups[0].maxSize === 1);
  const template = await call("NodeGroupTemplateNodeInfo", { id }, "new");
  const gpus = { "nvidia.com/gpu": { string: "2" } };
  expect(template).toMatchObject({
    metadata: { name: "gpu", labels: { "nvidia.com/gpu.present": "true" } },
    spec: { taints: [{ key: "dedicated", value: "gpu", effect: "NoSchedule" }] },
    status: { capacity: gpus, allocatable: gpus, conditions: [{ type: "Ready", status: "True" }] },
  });
  expect(await call("NodeGroupTemplateNodeInfo", { id })).toEqual({ nodeInfo: template });

  expect([await call("NodeGroupIncreaseSize", { id, delta: 1 }), await call("NodeGroupTargetSize", { id })]).toEqual([
    {},
    { targetSize: 1 },
  ]);
  expect((await scene.ended("gpu", "wake")).last).toMatchObject({ status: "ok" });
  await scene.until("it runs", async () => (await instances())[0].status.instanceState === "instanceRunning");
});
