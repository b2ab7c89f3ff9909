import { LightsoutError } from "#events";
import { refusal } from "../cluster/kubernetes/failures.ts";
import { entries, field, items, textAt } from "../cluster/kubernetes/json.ts";
import { isReady } from "../cluster/kubernetes/view.ts";
import type { ReadObjects, StorageDevice } from "./port.ts";

/** The disks in Longhorn's Node objects. Being full or cordoned changes the condition `Schedulable`, not `Ready`. */
export async function longhornDisks(readObjects: ReadObjects, only?: string, signal?: AbortSignal): Promise<StorageDevice[]> {
  return (await longhornRecords(readObjects, only, signal)).flatMap((record) =>
    entries(field(record, "status", "diskStatus")).map(([id, status]) => ({
      node: textAt(record, "metadata", "name"),
      id,
      name: textAt(record, "spec", "disks", id, "path") || id,
      // A disk's status may be stale while the Node's manager is down.
      isReady: isReady(record) && isReady({ status }),
    })),
  );
}

async function longhornRecords(readObjects: ReadObjects, only?: string, signal?: AbortSignal): Promise<readonly unknown[]> {
  const query = only === undefined ? "" : `?${new URLSearchParams({ fieldSelector: `metadata.name=${only}` })}`;
  try {
    return items(await readObjects(`/apis/longhorn.io/v1beta2/nodes${query}`, signal));
  } catch (error) {
    if (refusal(error)?.status !== 403) throw error;
    // An earlier release's role lacks this permission, which matters only where Longhorn is installed.
    if (!(await readObjects(`/apis/longhorn.io/v1beta2/volumes${query}`, signal))) return [];
    throw new LightsoutError("LO_STORAGE", "Lightsout may not list nodes.longhorn.io", {
      hint: "lightsout file rbac.yaml | kubectl apply -f -",
    });
  }
}

/** The OSDs that Rook runs. A portable OSD follows its volume to any Node, so it belongs to none. */
export async function cephOsds(readObjects: ReadObjects, only?: string, signal?: AbortSignal): Promise<StorageDevice[]> {
  const query = new URLSearchParams({ labelSelector: "app=rook-ceph-osd", ...(only && { fieldSelector: `spec.nodeName=${only}` }) });
  const osds = new Map<string, StorageDevice>();
  for (const pod of items(await readObjects(`/api/v1/pods?${query}`, signal))) {
    const node = textAt(pod, "spec", "nodeName");
    const number = textAt(pod, "metadata", "labels", "ceph_daemon_id");
    if (!node || !number || textAt(pod, "metadata", "labels", "portable") === "true") continue;
    const id = `${textAt(pod, "metadata", "namespace")}/${number}`;
    // A pod that a shutdown has ended stays beside its successor.
    if (!osds.get(id)?.isReady) osds.set(id, { node, id, name: `osd.${number}`, isReady: isReady(pod) });
  }
  return [...osds.values()];
}
