import { cordonedByUs, type NodeView, workAnnotations } from "#adapters/cluster/port.ts";

/** A sign on a Node that someone else is working on its machine. */
export interface MaintenanceMark {
  readonly kind: "cordon" | "talos-cordon" | "tuppr" | "kured" | "gpu-operator" | "condition";
  readonly text: string;
}

const tupprLabel = "tuppr.home-operations.com/upgrading";
const driverLabel = "nvidia.com/gpu-driver-upgrade-state";
/** In these states the GPU operator does nothing to the Node (NVIDIA/k8s-operator-libs, pkg/upgrade). */
const driverAtRest = ["", "upgrade-required", "upgrade-done", "upgrade-failed"];

/** The cordon and the marks that people and other controllers have set on a Node. */
export function maintenanceMarks(node: NodeView, site: string): MaintenanceMark[] {
  const { conditions, labels, workMarks } = node;
  const marks: MaintenanceMark[] = [];
  if (node.unschedulable && cordonedByUs(node, site) === undefined)
    marks.push(
      workMarks?.includes(workAnnotations.talos)
        ? { kind: "talos-cordon", text: "Talos has cordoned its Node for a shutdown, reset or upgrade" }
        : { kind: "cordon", text: "someone else has cordoned its Node" },
    );
  if ((labels[tupprLabel] ?? "false") !== "false") marks.push({ kind: "tuppr", text: `tuppr is upgrading it (label ${tupprLabel})` });
  if (workMarks?.includes(workAnnotations.kured))
    marks.push({ kind: "kured", text: `kured is rebooting it (annotation ${workAnnotations.kured})` });
  if (!driverAtRest.includes(labels[driverLabel] ?? ""))
    marks.push({ kind: "gpu-operator", text: `the GPU operator is upgrading its driver (label ${driverLabel})` });
  if (conditions?.some(({ type }) => type === "MaintenanceInProgress"))
    marks.push({ kind: "condition", text: "its Node has the condition MaintenanceInProgress" });
  return marks;
}
