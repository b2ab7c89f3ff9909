import { type Clock, DeviceError } from "#events";
import { sharedRead } from "../../shared-read.ts";
import type { Cluster } from "../port.ts";
import { isFencedByCeph } from "./ceph-fencing.ts";
import { transportError } from "./failures.ts";
import { field, text } from "./json.ts";
import type { NodeAccess } from "./nodes.ts";
import { readStayingVolumes } from "./pods.ts";

const path = "/apis/storage.k8s.io/v1/volumeattachments";
const call = { method: "GET", path, target: "the API server", operation: "list volume attachments" } as const;

/**
 * Reads the names of the volumes attached to a Node. A volume that is being detached counts until its VolumeAttachment is deleted. The API
 * cannot list those of one Node, so machines that ask together share one list.
 */
export function createAttachments(access: NodeAccess, clock: Clock): Required<Pick<Cluster, "attachments" | "isFencedByCeph">> {
  const read = sharedRead(async () => Map.groupBy((await access.client.list(call)).items, (one) => field(one, "spec", "nodeName")), clock);
  const onNode = async (machine: string, signal?: AbortSignal): Promise<readonly unknown[]> => {
    const byNode = await read(signal).catch((error: unknown) => {
      throw error instanceof DeviceError ? error : transportError(call, error, false);
    });
    return byNode.get(access.nodeOf(machine)) ?? [];
  };
  const attachments: Cluster["attachments"] = async (machine, signal, filter = {}) => {
    const volumes = (await onNode(machine, signal)).map(
      (one) => text(field(one, "spec", "source", "persistentVolumeName")) ?? text(field(one, "metadata", "name")) ?? "an unnamed volume",
    );
    if (!(filter.exceptDaemonSets || filter.exceptTolerating) || volumes.length === 0) return volumes;
    const staying = await readStayingVolumes(access, machine, filter, signal);
    return volumes.filter((volume) => !staying.has(volume));
  };
  return { attachments, isFencedByCeph: async (machine, signal) => isFencedByCeph(access, machine, await onNode(machine, signal), signal) };
}
