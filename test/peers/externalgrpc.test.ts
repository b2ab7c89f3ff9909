import { spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { expect, onTestFinished, test } from "vitest";
import { startScaled } from "#test/adapters/autoscaler/scene.ts";
import { missing } from "./peer.ts";

const python =
  (process.env.AUTOSCALER_SOURCES && process.env.GRPC_PYTHON) ||
  missing(
    "grpcio",
    "PyPI: grpcio-tools, and Go: the sources of cluster-autoscaler. Set GRPC_PYTHON and AUTOSCALER_SOURCES as .ci/run does",
  );

test.skipIf(!python)("grpcio scales a pool to zero and back with the messages of cluster-autoscaler", { timeout: 180_000 }, async () => {
  const { listen, login, providerId: providerID, scene } = await startScaled();
  const child = spawn(python ?? "", [join(import.meta.dirname, "externalgrpc.py"), listen]);
  onTestFinished(() => void child.kill());
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  child.stdin.write(`${JSON.stringify(login)}\n`);
  const call = async (name: string, request: object = {}, generation = "old") => {
    child.stdin.write(`${JSON.stringify([generation, name, request])}\n`);
    return JSON.parse((await lines.next()).value ?? expect.unreachable((await child.stderr.toArray()).join("")));
  };
  const [id, node] = ["big", { name: "gpu", providerID, labels: { a: "b" } }];
  const instances = async () => (await call("NodeGroupNodes", { id })).instances;

  expect([await call("Refresh"), await call("Cleanup"), await call("GPULabel")]).toEqual([{}, {}, { label: "nvidia.com/gpu.present" }]);
  expect(await call("GetAvailableGPUTypes")).toEqual({ gpuTypes: { true: {} } });
  for (const name of ["PricingNodePrice", "PricingPodPrice"]) expect((await call(name)).error).toMatch(/^UNIMPLEMENTED/);
  expect((await call("NodeGroups")).nodeGroups).toMatchObject([{ id, minSize: 0, maxSize: 1 }]);
  expect((await call("NodeGroupForNode", { node })).nodeGroup.id).toBe(id);
  expect((await call("NodeGroupForNode", { node: { name: "other-1" } })).nodeGroup.id).toBe("");
  expect(await instances()).toMatchObject([{ id: providerID, status: { instanceState: "instanceRunning", errorInfo: { errorCode: "" } } }]);
  expect((await call("NodeGroupDecreaseTargetSize", { id, delta: -1 })).error).toMatch(/^FAILED_PRECONDITION: only 0 of 1/);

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
