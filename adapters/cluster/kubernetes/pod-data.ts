import { field, items, textAt } from "./json.ts";

// Many charts already use the cluster autoscaler's annotations to mark a pod or its scratch volumes as safe to evict:
// https://github.com/kubernetes/autoscaler/blob/master/cluster-autoscaler/FAQ.md
const annotation = "cluster-autoscaler.kubernetes.io/safe-to-evict";

/** What the pod's owner says about evicting it: `true`, `false`, or nothing. */
export const safeToEvict = (pod: unknown): string => textAt(pod, "metadata", "annotations", annotation);

/** A pod's volumes of this kind that are not marked as safe to lose. */
function volumesOf(kind: "emptyDir" | "hostPath", pod: unknown): readonly unknown[] {
  if (safeToEvict(pod) === "true") return [];
  const scratch = textAt(pod, "metadata", "annotations", `${annotation}-local-volumes`)
    .split(",")
    .map((one) => one.trim());
  return items(field(pod, "spec", "volumes")).filter((one) => field(one, kind) !== undefined && !scratch.includes(textAt(one, "name")));
}

/** Whether a pod has a hostPath that is not marked as safe to lose. */
export const hasHostPath = (pod: unknown): boolean => volumesOf("hostPath", pod).length > 0;

/** Whether a pod may have written something to its machine's disks that it would miss on another machine. */
export const hasLocalData = (pod: unknown): boolean =>
  volumesOf("emptyDir", pod).some((one) => !/^(Memory|HugePages)/.test(textAt(one, "emptyDir", "medium"))) ||
  volumesOf("hostPath", pod).some((one) => !isOfSystem(one) && !isOnlyRead(one, pod));

/** The system's own files, sockets, logs, and devices that are no disks. */
const systemPaths = [
  /^\/(proc|sys|run|etc|lib|lib64|usr|boot|var\/(run|log)|var\/lib\/kubelet)(\/|$)/,
  /^\/dev\/(dri|net|shm|kvm|kfd|fuse|snd|bus|serial|infiniband|(tty|nvidia|video)[^/]*)(\/|$)/,
  /^\/var\/lib\/rook\/(exporter|[^/]+\/(log|crash))\/?$/,
];

function isOfSystem(volume: unknown): boolean {
  const path = textAt(volume, "hostPath", "path");
  return ["Socket", "CharDevice"].includes(textAt(volume, "hostPath", "type")) || systemPaths.some((one) => one.test(path));
}

function isOnlyRead(volume: unknown, pod: unknown): boolean {
  const mounts = ["containers", "initContainers"]
    .flatMap((kind) => items(field(pod, "spec", kind)))
    .flatMap((container) => items(field(container, "volumeMounts")))
    .filter((mount) => field(mount, "name") === field(volume, "name"));
  return mounts.length > 0 && mounts.every((mount) => field(mount, "readOnly") === true);
}

/** Whether the pod has claims only through generic ephemeral volumes. Its replacement gets new volumes, on any Node. */
export function hasOnlyEphemeralClaims(pod: unknown): boolean {
  const has = (kind: string): boolean => items(field(pod, "spec", "volumes")).some((volume) => field(volume, kind) !== undefined);
  return has("ephemeral") && !has("persistentVolumeClaim");
}
