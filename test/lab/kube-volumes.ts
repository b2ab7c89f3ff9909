import { field } from "#adapters/cluster/kubernetes/json.ts";
import type { Clock } from "#events";
import type { KubeNodes } from "./kube-nodes.ts";
import type { SimAttachment, SimPod } from "./kube-objects.ts";
import type { KubeStore } from "./kube-store.ts";

/** A kubelet reports the volumes in use only with its Node's status. */
const REPORT_MS = 10_000;
/** Without that report, the volume of a Node that is not Ready is detached by force. */
const FORCED_MS = 360_000;

/** The detaching half of the attach/detach controller. An attachment that no pod has ever used stays until the out-of-service taint. */
export function createKubeVolumes({ clock, nodes, store }: { store: KubeStore; clock: Clock; nodes: KubeNodes }) {
  /** When a pod that used it was last deleted, by attachment. */
  const releasedAt = new Map<string, number>();
  const attachments = () => store.list("volumeattachments") as SimAttachment[];
  const mounts = (pod: SimPod, { spec }: SimAttachment): boolean => {
    const claim = field(store.get("persistentvolumes", spec.source.persistentVolumeName), "spec", "claimRef");
    if (pod.spec.nodeName !== spec.nodeName || !claim || field(claim, "namespace") !== pod.metadata.namespace) return false;
    return (pod.spec.volumes ?? []).some((one) => field(one, "persistentVolumeClaim", "claimName") === field(claim, "name"));
  };
  const detachIfUnused = (attachment: SimAttachment): void => {
    releasedAt.delete(attachment.metadata.name);
    if (!(store.list("pods") as SimPod[]).some((pod) => mounts(pod, attachment)))
      store.remove("volumeattachments", attachment.metadata.name);
  };
  const isDue = ({ metadata, spec }: SimAttachment): boolean => {
    const unusedMs = clock.mono() - (releasedAt.get(metadata.name) ?? Infinity);
    return unusedMs >= REPORT_MS && (nodes.kubeletUp(spec.nodeName) || (unusedMs >= FORCED_MS && !nodes.ready(spec.nodeName)));
  };
  return {
    /** Call this when a pod is deleted. */
    release(pod: SimPod): void {
      for (const one of attachments()) if (mounts(pod, one)) releasedAt.set(one.metadata.name, clock.mono());
    },
    /** Detaches the unused volumes of a Node that is out of service. */
    force(node: string): void {
      for (const one of attachments()) if (one.spec.nodeName === node) detachIfUnused(one);
    },
    tick(): void {
      for (const one of attachments().filter(isDue)) detachIfUnused(one);
    },
  };
}
