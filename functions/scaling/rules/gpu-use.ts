import { countsGpus } from "#adapters/cluster/port.ts";
import type { Amounts, Device, Room, Template } from "#adapters/scheduling/port.ts";
import { isObject } from "#events";

/** The DRA drivers of NVIDIA, AMD and Intel are named `gpu.<vendor>.com`. */
const gpuDevices = ({ devices, tainted = [] }: Room): Device[] =>
  [...devices, ...tainted].filter(({ driver }) => driver.startsWith("gpu."));

const gpusIn = (amounts: Amounts): number =>
  Object.entries(amounts).reduce((sum, [name, count]) => sum + (countsGpus(name) ? count : 0), 0);

/** How many GPUs a Node offers to pods, and how many of those are taken. A shared or partitioned GPU counts as several. */
export function gpuUseOf({ allocatable, room }: Template, free: Room): { readonly total: number; readonly used: number } {
  const resources = gpusIn(allocatable);
  const devices = gpuDevices(room).length;
  // The same GPUs can be offered both as an extended resource and as DRA devices, so the two counts are not added.
  return {
    total: Math.max(resources, devices),
    used: Math.max(resources - gpusIn(free.amounts), devices - gpuDevices(free).length),
  };
}

const modelLabels = ["nvidia.com/gpu.product", "amd.com/gpu.product-name", "gpu.intel.com/product"];

/** The models of a Node's GPUs, spelled as a pod would select them. Empty if neither its devices nor its labels name one. */
export function gpuModelsOf({ labels, room }: Template): string[] {
  const ofDevices = gpuDevices(room).flatMap(({ attributes }) => {
    const name = isObject(attributes) ? attributes.productName : undefined;
    return isObject(name) && typeof name.string === "string" ? name.string : [];
  });
  return ofDevices.length > 0 ? ofDevices : modelLabels.flatMap((key) => labels[key] || []);
}
