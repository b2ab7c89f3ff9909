import type { AttachmentFilter, PodView } from "#adapters/cluster/port.ts";
import type { PublicPorts } from "../define/define.ts";

/** Whether the out-of-service taint moves this pod to another Node. */
export const isMovedByTaint = (pod: PodView): boolean => !pod.mirror && !pod.daemonSet && !pod.toleratesOutOfService;

/** The pods and volumes that the out-of-service taint has yet to take from a Node, such as `pod default/db-0` and `volume pvc-1`. */
export async function notYetEvicted(
  machine: string,
  { cluster }: Pick<PublicPorts, "cluster">,
  signal?: AbortSignal,
  filter?: Pick<AttachmentFilter, "exceptDetaching">,
): Promise<string[]> {
  const pods = (await cluster.pods(machine, signal)).filter(isMovedByTaint);
  const volumes = await cluster.attachments(machine, signal, { ...filter, exceptTolerating: true });
  return [...pods.map(({ name, namespace }) => `pod ${namespace}/${name}`), ...volumes.map((name) => `volume ${name}`)];
}
