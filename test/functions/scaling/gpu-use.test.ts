import { expect, test } from "vitest";
import { gpuModelsOf, gpuUseOf } from "#functions/scaling/rules/gpu-use.ts";

const gpu = { driver: "gpu.nvidia.com", attributes: { productName: { string: "NVIDIA A100" } } };
const nic = { driver: "dra.net", attributes: { productName: { string: "ConnectX-7" } } };
const room = (amounts, devices = [], tainted = []) => ({ amounts, devices, tainted });

test.each([
  ["AMD's plugin", room({ "amd.com/gpu": 3, cpu: 64 }), room({ "amd.com/gpu": 2, cpu: 8 })],
  ["MIG", room({ "nvidia.com/gpu": 1, "nvidia.com/mig-3g.40gb": 2 }), room({ "nvidia.com/gpu": 1, "nvidia.com/mig-3g.40gb": 1 })],
  ["DRA, beside other devices", room({}, [gpu, gpu, nic], [gpu]), room({}, [gpu], [gpu])],
  ["DRA as an extended resource", room({ "nvidia.com/gpu": 3 }, [gpu, gpu, gpu]), room({ "nvidia.com/gpu": 2 }, [gpu, gpu])],
])("GPUs are counted once with %s", (_, all, free) => {
  expect(gpuUseOf({ allocatable: all.amounts, room: all }, free)).toEqual({ total: 3, used: 1 });
});

test("the model comes from DRA devices, or else from a vendor's label", () => {
  expect(gpuModelsOf({ labels: { "nvidia.com/gpu.product": "NVIDIA-A100" }, room: room({}, [gpu, nic]) })).toEqual(["NVIDIA A100"]);
  expect(gpuModelsOf({ labels: { "amd.com/gpu.product-name": "MI300X" }, room: room({}, [nic]) })).toEqual(["MI300X"]);
  expect(gpuModelsOf({ labels: {}, room: room({}) })).toEqual([]);
});
