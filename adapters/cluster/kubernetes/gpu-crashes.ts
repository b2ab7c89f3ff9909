import { isGpuResource } from "../port.ts";
import { field, items, textAt } from "./json.ts";

/** The kubelet's reasons for a container that cannot run. A broken GPU also makes the runtime fail to create or start the container. */
const failedStarts = ["CrashLoopBackOff", "RunContainerError", "CreateContainerError"];
/** After a crash, the kubelet may start the new container shortly before it updates the pod's conditions. */
const statusLagMs = 10_000;

/** Whether a container requests a GPU from a device plugin. */
export const hasGpuLimit = (container: unknown): boolean =>
  Object.entries(field(container, "resources", "limits") ?? {}).some(([name, amount]) => isGpuResource(name) && Number(amount) !== 0);

const usesGpu = (container: unknown): boolean => hasGpuLimit(container) || items(field(container, "resources", "claims")).length > 0;

const isFailure = (state: unknown): boolean => (field(state, "terminated", "exitCode") ?? 0) !== 0;

/**
 * Whether a container that uses a GPU has failed, and has not been ready since. The pod's readiness alone would not do: a healthy pod is
 * not Ready either while it loads a model, or while a sidecar fails.
 */
export function hasGpuCrash(pod: unknown): boolean {
  const containers = ["containers", "initContainers"].flatMap((kind) => items(field(pod, "spec", kind)));
  const withoutGpu = containers.filter((one) => !usesGpu(one)).map((one) => textAt(one, "name"));
  const condition = items(field(pod, "status", "conditions")).find((one) => field(one, "type") === "ContainersReady");
  const unreadySince = Date.parse(textAt(condition, "lastTransitionTime"));
  const hasCrashed = (status: unknown): boolean => {
    if (field(status, "ready") === true || withoutGpu.includes(textAt(status, "name"))) return false;
    const state = field(status, "state");
    if (field(state, "running") === undefined) return isFailure(state) || failedStarts.includes(textAt(state, "waiting", "reason"));
    const wasReady = unreadySince > Date.parse(textAt(state, "running", "startedAt")) + statusLagMs;
    return isFailure(field(status, "lastState")) && !wasReady;
  };
  return ["containerStatuses", "initContainerStatuses"].some((kind) => items(field(pod, "status", kind)).some(hasCrashed));
}
