import type { Amounts, Device, DeviceRequest, Pod, Shape, Template } from "#adapters/scheduling/port.ts";
import type { Sleeper } from "#functions/scaling/rules/placement.ts";

export const GiB = 2 ** 30;
export const gpu = "nvidia.com/gpu";
/** A selector is the beginning of a device's name. */
export const selects = (selector: string, { name }: Device) => name.startsWith(selector);
export const claim = (selector: string, count: DeviceRequest["count"]): DeviceRequest => ({
  deviceClass: "gpu",
  selectors: [selector],
  count,
});
export const label = (key: string, operator: string, ...values: string[]) => ({ selectors: [[[{ key, operator, values }]]] });

export function shapeOf(requests: Amounts, more: Partial<Shape> = {}): Shape {
  return { id: JSON.stringify([requests, more]), requests: { pods: 1, ...requests }, selectors: [], tolerations: [], devices: [], ...more };
}

export const podsOf = (workload: string, length: number, shape: Shape): Pod[] =>
  Array.from({ length }, (_, at) => ({ name: `${workload}-${at}`, workload, shape }));

type More = Partial<Sleeper & Pick<Template, "labels" | "taints">> & { devices?: string[] };

export function sleeperOf(machine: string, has: Amounts = {}, { labels, taints = [], devices = [], ...cost }: More = {}): Sleeper {
  const amounts = { cpu: 32, memory: 128 * GiB, pods: 110, ...has };
  const room = { amounts, devices: devices.map((name) => ({ driver: "gpu", name, attributes: { uuid: machine + name }, capacity: {} })) };
  const template = { node: machine, labels: { "kubernetes.io/hostname": machine, ...labels }, taints, allocatable: amounts, room };
  return { machine, template, bootMs: 60_000, wakes: 0, ...cost };
}
