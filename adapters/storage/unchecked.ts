// Storage that replicates across Nodes, and whose health Lightsout cannot read. The drivers of the PersistentVolumes reveal it.

import { type Clock, hourMs } from "#events";
import { field, textAt } from "../cluster/kubernetes/json.ts";
import type { ReadObjects } from "./port.ts";

interface Product {
  readonly name: string;
  readonly driver: string;
  /** The label of the Nodes that store its data, if the product has one. */
  readonly label?: readonly [key: string, value: string];
}

const products: readonly Product[] = [
  { name: "Piraeus (LINSTOR)", driver: "linstor.csi.linbit.com" },
  { name: "Mayastor", driver: "io.openebs.csi-mayastor", label: ["openebs.io/engine", "mayastor"] },
  { name: "OpenEBS cStor", driver: "cstor.csi.openebs.io" },
  { name: "OpenEBS Jiva", driver: "jiva.csi.openebs.io" },
  { name: "Portworx", driver: "pxd.portworx.com" },
];

async function findProducts(readObjects: ReadObjects, signal?: AbortSignal): Promise<Product[]> {
  const volumes = (await readObjects("/api/v1/persistentvolumes", signal)) ?? [];
  const drivers = new Set(volumes.map((volume) => field(volume, "spec", "csi", "driver")));
  return products.filter(({ driver }) => drivers.has(driver));
}

/** A sentence about the cluster's unchecked storage; `undefined` if it has none. */
export async function describeUnchecked(readObjects: ReadObjects, signal?: AbortSignal): Promise<string | undefined> {
  const names = (await findProducts(readObjects, signal)).map(({ name }) => name);
  return names.length > 0 ? `Lightsout cannot check the replicas of ${names.join(" and ")}` : undefined;
}

/** The Nodes that may store such data, each with the reason. Unless a label names them, that is every Node. */
async function uncheckedNodes(readObjects: ReadObjects, signal?: AbortSignal): Promise<Map<string, string>> {
  const found = await findProducts(readObjects, signal);
  const nodes = found.length > 0 ? ((await readObjects("/api/v1/nodes", signal)) ?? []) : [];
  const reasons = new Map<string, string>();
  for (const { label, name } of found) {
    const labelled = nodes.filter((node) => label && field(node, "metadata", "labels", label[0]) === label[1]);
    for (const node of labelled.length > 0 ? labelled : nodes)
      reasons.set(textAt(node, "metadata", "name"), `it may store replicas of ${name}, which Lightsout cannot check`);
  }
  return reasons;
}

/** Like `uncheckedNodes`, but a cluster without such storage is asked only once an hour, unless the caller needs a fresh answer. */
export function createUncheckedNodes(
  readObjects: ReadObjects,
  clock: Clock,
): (isFresh: boolean, signal?: AbortSignal) => Promise<Map<string, string>> {
  let foundNoneAt: number | undefined;
  return async (isFresh, signal) => {
    if (!isFresh && foundNoneAt !== undefined && Math.abs(clock.now() - foundNoneAt) < hourMs) return new Map();
    const nodes = await uncheckedNodes(readObjects, signal);
    foundNoneAt = nodes.size === 0 ? clock.now() : undefined;
    return nodes;
  };
}

/** The warning before a Node is removed or wiped. The Node may be deleted already, so its labels are not consulted. */
export async function uncheckedWarning(readObjects: ReadObjects, signal?: AbortSignal): Promise<string | undefined> {
  const unchecked = await describeUnchecked(readObjects, signal);
  return unchecked && `${unchecked}. Make sure that every volume has a replica on another machine`;
}
