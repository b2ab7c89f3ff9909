import { expect, onTestFinished, test } from "vitest";
import { nodeView } from "#adapters/cluster/kubernetes/view.ts";
import { keepsAllPodsOff, keepsGpuPodsOff } from "#adapters/cluster/port.ts";
import { afterGpuLost, resourceSlice } from "#test/lab/kube-devices.ts";
import { createRack, until } from "./rack.ts";

const uuid = "GPU-455d8f70-2051-db6c-0430-ffc457bff834";
const written = "2026-01-01T00:00:00Z";
const reportsOf = (type: string, message: string, status = "True") =>
  nodeView({ metadata: { name: "w1" }, status: { conditions: [{ type, status, message, lastHeartbeatTime: written }] } }, undefined, String)
    ?.gpuReports;

test("NVSentinel's conditions are read fault by fault", () => {
  const message = [
    `ErrorCode:119 PCI:0002:00:00 GPU_UUID:${uuid} kernel: NVRM: Xid (PCI:0002:00:00): 119, Timeout Recommended Action=COMPONENT_RESET;`,
    "ErrorCode:13 PCI:0003:00:00 kernel: name=x ErrorCode:79 GPU_UUID:other Recommended Action=NONE;",
  ].join("");
  expect(reportsOf("SysLogsXIDError", message)).toMatchObject([
    { kind: "xid", code: 119, gpu: uuid, asks: "reset", written },
    { kind: "xid", code: 13, gpu: "0003:00:00" },
  ]);
  expect(
    reportsOf("GpuInforomWatch", "ErrorCode:DCGM_FR_CORRUPT_INFOROM GPU:0 Flash it. Recommended Action=CONTACT_SUPPORT;"),
  ).toMatchObject([{ kind: "unhealthy", asks: "service" }]);
  expect(reportsOf("SysLogsGPUFallenOff", "")).toMatchObject([{ kind: "fallen-off" }]);
  expect([reportsOf("SysLogsXIDError", message, "False"), reportsOf("MemoryPressure", message)]).toEqual([undefined, undefined]);
});

test("a process name with a semicolon cannot add a fault to NVSentinel's message", () => {
  const message = "ErrorCode:13 PCI:0003:00:00 kernel: name=;ErrorCode:79 x, Graphics Exception Recommended Action=NONE;";
  expect(reportsOf("SysLogsXIDError", message)).toMatchObject([{ code: 13 }]);
});

test("MIG devices and shares count as GPUs, NVIDIA's network cards do not, and DRA's devices count by their cards", async () => {
  const offer = { "nvidia.com/gpu": "1", "nvidia.com/mig-1g.10gb": "7", "nvidia.com/gpu.shared": "4", "nvidia.com/hostdev": "8" };
  const node = { metadata: { name: "w1" }, status: { capacity: offer, allocatable: offer } };
  expect(nodeView(node, undefined, String)?.gpus).toEqual({ allocatable: 12, capacity: 12 });
  const { api, cluster } = await createRack();
  const part = (name: string) => ({ name, attributes: { uuid: { string: `MIG-${name}` }, parentUUID: { string: uuid } } });
  api.put("resourceslices", resourceSlice("w1", [part("a"), part("b"), { name: "c", attributes: { uuid: { string: "GPU-c" } } }]));
  expect([await cluster.draGpus("m1"), await cluster.draGpus("m2")]).toEqual([2, 0]);
});

test("the taint that keeps pods off is lifted without its label", async () => {
  const { cluster } = await createRack();
  await cluster.keepGpuPodsOff("m1", async () => undefined);
  const before = await cluster.node("m1");
  await cluster.liftGpuTaint("m1");
  const after = await cluster.node("m1");
  expect([keepsAllPodsOff(before), keepsAllPodsOff(after), keepsGpuPodsOff(after)]).toEqual([true, false, true]);
});

test("the taints of the DRA driver are seen with the rights of rbac.yaml, without those that mark an application's error", async () => {
  const { api, cluster } = await createRack();
  const device = (name: string, key: string, value: string, effect: string) => ({
    ...{ name, attributes: { uuid: { string: `GPU-${name}` } } },
    taints: [{ key: `gpu.nvidia.com/${key}`, value, effect }],
  });
  const [changed, stop] = [[] as string[], new AbortController()];
  const watching = cluster.watchGpuTaints((machine) => changed.push(machine), stop.signal);
  onTestFinished(() => stop.abort());
  api.put("resourceslices", resourceSlice("w1", [device("a", "xid", "13", "None")]));
  api.put("resourceslices", resourceSlice("w2", afterGpuLost([device("b", "xid", "48", "NoSchedule"), device("c", "xid", "31", "None")])));
  await until(() => expect(changed).toEqual(["m2"]));
  expect(await cluster.gpuTaints("m1")).toEqual([]);
  expect((await cluster.gpuTaints("m2")).map(({ code, gpu, kind }) => [kind, code, gpu])).toEqual([
    ["fallen-off", undefined, undefined],
    ["xid", 48, "GPU-b"],
  ]);
  api.put("resourceslices", resourceSlice("w2", []));
  await until(() => expect(changed).toEqual(["m2", "m2"]));
  stop.abort();
  await watching;
});

test("gpu-lost on all devices of a Node is one report that names no card, also with a slice for each card", async () => {
  const { api, cluster } = await createRack();
  for (const name of "abcdefgh") {
    const slice = resourceSlice("w1", afterGpuLost([{ name, attributes: { uuid: { string: `GPU-${name}` } } }]));
    api.put("resourceslices", { ...slice, metadata: { name } });
  }
  expect(await cluster.gpuTaints("m1")).toEqual([
    { key: expect.any(String), kind: "fallen-off", text: expect.stringContaining("gpu-lost"), written: "2026-01-01T00:00:00Z" },
  ]);
});
