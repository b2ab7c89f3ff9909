/** Objects of dynamic resource allocation, as NVIDIA's driver and its users write them. */

const apiVersion = "resource.k8s.io/v1";
export const driver = "gpu.nvidia.com";

/** A device of a ResourceSlice. */
export const gpu = (name: string) => ({
  name,
  attributes: {
    productName: { string: "NVIDIA A100" },
    index: { int: 3 },
    mig: { bool: false },
    driverVersion: { version: "570.10.2" },
    "resource.kubernetes.io/pcieRoot": { string: "pci0000:00" },
  },
  capacity: { memory: { value: "40Gi" } },
});

/** The devices of a Node after its driver has lost one card: it taints them all. */
export const afterGpuLost = (devices: readonly { taints?: readonly object[] }[], timeAdded = "2026-01-01T00:00:00Z") =>
  devices.map((device) => ({
    ...device,
    taints: [...(device.taints ?? []), { key: `${driver}/gpu-lost`, effect: "NoSchedule", timeAdded }],
  }));

/** The only slice of a Node's pool. */
export const resourceSlice = (node: string, devices: readonly object[], generation = 1) => ({
  apiVersion,
  kind: "ResourceSlice",
  metadata: { name: `${node}-${generation}` },
  spec: { driver, nodeName: node, pool: { name: node, generation, resourceSliceCount: 1 }, devices },
});

/** The class `gpu`, of all devices of the driver. */
export const deviceClass = (more: object = {}) => ({
  apiVersion,
  kind: "DeviceClass",
  metadata: { name: "gpu" },
  spec: { selectors: [{ cel: { expression: `device.driver == "${driver}"` } }], ...more },
});

/** A claim for one device of the class `gpu`. */
export const resourceClaim = (name: string, expression: string) => ({
  apiVersion,
  kind: "ResourceClaim",
  metadata: { name, namespace: "default" },
  spec: { devices: { requests: [{ name: "gpu", exactly: { deviceClassName: "gpu", selectors: [{ cel: { expression } }] } }] } },
});

const [attributes, memory] = [`device.attributes["${driver}"]`, `device.capacity["${driver}"].memory`];

/** Selectors, and whether they match `gpu`. A peer test confirms each answer with the real scheduler. */
export const judged: readonly (readonly [selector: string, matches: boolean])[] = [
  [`${attributes}.productName == "NVIDIA H100"`, false],
  [`${attributes}.productName.lowerAscii().matches("^.*a100.*$")`, true],
  [`${attributes}.productName.matches("(?i)a100")`, true],
  [`cel.bind(gpu, ${attributes}, gpu.index in [2, 3] && !gpu.mig)`, true],
  [`${memory}.compareTo(quantity("40G")) > 0 && ${memory} == quantity("40960Mi")`, true],
  [`${memory}.isGreaterThan(quantity("40Gi"))`, false],
  [`${attributes}.driverVersion.isGreaterThan(semver("570.9.0")) && ${attributes}.driverVersion.major() == 570`, true],
  [`${attributes}.driverVersion.isLessThan(semver("570.10.2-rc.1"))`, false],
  [`device.attributes["resource.kubernetes.io"].pcieRoot.startsWith("pci")`, true],
  [`!("model" in device.attributes["other.example.com"])`, true],
  [`has(${attributes}.index) && !has(${attributes}.model)`, true],
  [`${attributes}.?model.orValue("none") == "none"`, true],
];
