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

export interface UncheckedStorage {
  /** A sentence about the cluster's unchecked storage; `undefined` if it has none. */
  describe(isFresh: boolean, signal?: AbortSignal): Promise<string | undefined>;
  /** The Nodes that may store such data, each with the reason. Unless a label names them, that is every Node. */
  nodes(isFresh: boolean, signal?: AbortSignal): Promise<Map<string, string>>;
}

/** A cluster may have thousands of volumes, so they are listed only once an hour, unless the caller needs a fresh answer. */
export function createUncheckedStorage(readObjects: ReadObjects, clock: Clock): UncheckedStorage {
  let last: { readonly at: number; readonly found: readonly Product[] } | undefined;

  async function findProducts(isFresh: boolean, signal?: AbortSignal): Promise<readonly Product[]> {
    if (!isFresh && last && Math.abs(clock.now() - last.at) < hourMs) return last.found;
    const volumes = (await readObjects("/api/v1/persistentvolumes", signal)) ?? [];
    const drivers = new Set(volumes.map((volume) => field(volume, "spec", "csi", "driver")));
    last = { at: clock.now(), found: products.filter(({ driver }) => drivers.has(driver)) };
    return last.found;
  }

  return {
    async describe(isFresh, signal) {
      const names = (await findProducts(isFresh, signal)).map(({ name }) => name);
      return names.length > 0 ? `Lightsout cannot check the replicas of ${names.join(" and ")}` : undefined;
    },
    async nodes(isFresh, signal) {
      const found = await findProducts(isFresh, signal);
      const nodes = found.length > 0 ? ((await readObjects("/api/v1/nodes", signal)) ?? []) : [];
      const reasons = new Map<string, string>();
      for (const { label, name } of found) {
        const labelled = nodes.filter((node) => label && field(node, "metadata", "labels", label[0]) === label[1]);
        for (const node of labelled.length > 0 ? labelled : nodes)
          reasons.set(textAt(node, "metadata", "name"), `it may store replicas of ${name}, which Lightsout cannot check`);
      }
      return reasons;
    },
  };
}
