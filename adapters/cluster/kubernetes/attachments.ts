import { type Clock, DeviceError } from "#events";
import { sharedRead } from "../../shared-read.ts";
import type { ClaimedVolume, Cluster } from "../port.ts";
import { isFencedByCeph } from "./ceph-fencing.ts";
import { transportError } from "./failures.ts";
import { field, items, text, textAt } from "./json.ts";
import type { NodeAccess } from "./nodes.ts";
import { claimOf, listVolumes, readStayingVolumes } from "./pods.ts";

const path = "/apis/storage.k8s.io/v1/volumeattachments";
const call = { method: "GET", path, target: "the API server", operation: "list volume attachments" } as const;

const volumeOf = (attachment: unknown): string =>
  text(field(attachment, "spec", "source", "persistentVolumeName")) ?? text(field(attachment, "metadata", "name")) ?? "an unnamed volume";
const isDetaching = (attachment: unknown): boolean => textAt(attachment, "metadata", "deletionTimestamp") !== "";
const isBound = (volume: unknown): boolean => !["Available", "Released", "Failed"].includes(textAt(volume, "status", "phase"));

const stateOf = (attachment: unknown): ClaimedVolume["attachments"][number] => ({
  node: textAt(attachment, "spec", "nodeName"),
  isDetaching: isDetaching(attachment),
  error: text(field(attachment, "status", "detachError", "message")) ?? text(field(attachment, "status", "attachError", "message")),
});

/**
 * Reads the names of the volumes attached to a Node. A volume that is being detached counts until its VolumeAttachment is deleted. The API
 * cannot list those of one Node, so machines that ask together share one list.
 */
export function createAttachments(
  access: NodeAccess,
  clock: Clock,
): Required<Pick<Cluster, "attachments" | "claimedVolumes" | "isFencedByCeph">> {
  const read = sharedRead(async () => Map.groupBy((await access.client.list(call)).items, (one) => field(one, "spec", "nodeName")), clock);
  const onNode = async (machine: string, signal?: AbortSignal): Promise<readonly unknown[]> => {
    const byNode = await read(signal).catch((error: unknown) => {
      throw error instanceof DeviceError ? error : transportError(call, error, false);
    });
    return byNode.get(access.nodeOf(machine)) ?? [];
  };
  const attachments: Cluster["attachments"] = async (machine, signal, filter = {}) => {
    const volumes = (await onNode(machine, signal)).filter((one) => !(filter.exceptDetaching && isDetaching(one))).map(volumeOf);
    if (!(filter.exceptDaemonSets || filter.exceptTolerating) || volumes.length === 0) return volumes;
    const staying = await readStayingVolumes(access, machine, filter, signal);
    return volumes.filter((volume) => !staying.has(volume));
  };
  const claimedVolumes: Cluster["claimedVolumes"] = async (signal) => {
    const [volumes, byNode] = await Promise.all([listVolumes(access, call.target, signal), read(signal)]);
    const byVolume = Map.groupBy([...byNode.values()].flat(), volumeOf);
    return volumes.filter(isBound).map((volume) => {
      const name = textAt(volume, "metadata", "name");
      const isExclusive = !items(field(volume, "spec", "accessModes")).some((mode) => mode === "ReadWriteMany" || mode === "ReadOnlyMany");
      return { name, claim: claimOf(volume), isExclusive, attachments: (byVolume.get(name) ?? []).map(stateOf) };
    });
  };
  return {
    attachments,
    claimedVolumes,
    isFencedByCeph: async (machine, signal) => isFencedByCeph(access, machine, await onNode(machine, signal), signal),
  };
}
