import { type Clock, onDeviceFailure } from "#events";
import type { Cluster } from "../port.ts";
import { field, items, textAt } from "./json.ts";
import { type NodeAccess, readNode } from "./nodes.ts";
import { claimOf, fullClaims, listPods, listVolumes, podRead } from "./pods.ts";
import { isReady } from "./view.ts";

interface DetachWait {
  readonly attachments: Cluster["attachments"];
  readonly clock: Clock;
  readonly withinMs: number;
  readonly everyMs: number;
  readonly signal: AbortSignal | undefined;
}

/**
 * Waits until a drained Node has only the volumes of its remaining pods, or until the time is up. A kubelet reports an unmount up to 10 s
 * after it has deleted the pod. If the machine shuts down before that, the volume cannot move for six minutes.
 */
export async function waitForDetach(access: NodeAccess, machine: string, wait: DetachWait): Promise<void> {
  const { clock, everyMs, signal, withinMs } = wait;
  const end = clock.mono() + withinMs;
  while ((await hasUnusedVolumes(access, machine, wait).catch(onDeviceFailure(true))) && clock.mono() < end)
    await clock.sleep(Math.min(everyMs, end - clock.mono()), signal);
}

/** These in-tree plugins attach a volume without a VolumeAttachment, so only the Node's status shows it. */
const inTreePlugins = ["iscsi", "fc"];
const isInTree = (source: unknown): boolean => inTreePlugins.some((plugin) => field(source, plugin) !== undefined);

async function hasUnusedVolumes(access: NodeAccess, machine: string, { attachments, signal }: DetachWait): Promise<boolean> {
  const node = (await readNode(access, machine, "read node", signal))?.node;
  // A kubelet that is down reports no unmount, so waiting cannot help.
  if (!isReady(node)) return false;
  const attached = await attachments(machine, signal);
  const inTree = items(field(node, "status", "volumesInUse")).filter((name) => inTreePlugins.includes(String(name).split("/")[1] ?? ""));
  if (attached.length + inTree.length === 0) return false;

  const pods = (await listPods(access, machine, signal)).filter((pod) => !podRead(pod, new Set())?.finished);
  const usedClaims = new Set(pods.flatMap(fullClaims));
  const used = usedClaims.size > 0 ? (await listVolumes(access, machine, signal)).filter((one) => usedClaims.has(claimOf(one))) : [];
  const usedNames = new Set(used.map((one) => textAt(one, "metadata", "name")));
  const sources = [...used.map((one) => field(one, "spec")), ...pods.flatMap((pod) => items(field(pod, "spec", "volumes")))];
  return attached.some((name) => !usedNames.has(name)) || inTree.length > sources.filter(isInTree).length;
}
