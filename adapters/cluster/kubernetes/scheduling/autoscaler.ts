import type { Scheduling } from "../../../scheduling/port.ts";
import { field, items, textAt } from "../json.ts";
import { changeNode, type NodeAccess, readNode } from "../nodes.ts";
import { cordonManagers, cordonOwner, isUnschedulable } from "../view.ts";
import { isAutoscalerTaint } from "./node.ts";

const taintsOf = (node: unknown) => items(field(node, "spec", "taints"));
const hasTaint = (node: unknown, key: string) => taintsOf(node).some((one) => field(one, "key") === key);

/** Implements `Scheduling.setProviderId`. */
export function setProviderId(access: NodeAccess, machine: string, providerID: string, signal?: AbortSignal): Promise<void> {
  const decide = (node: unknown) => {
    const isOthers = textAt(node, "spec", "providerID") !== "" || hasTaint(node, "node.cloudprovider.kubernetes.io/uninitialized");
    return { done: undefined, ...(!isOthers && { patch: { spec: { providerID } } }) };
  };
  return changeNode(access, machine, "set provider id", decide, signal);
}

/** Implements `Scheduling.undoAutoscaler`. */
export async function undoAutoscaler(
  access: NodeAccess,
  ...[machine, what, signal]: Parameters<Scheduling["undoAutoscaler"]>
): Promise<void> {
  const operation = `remove the ${what} of cluster-autoscaler`;
  const decide = (node: unknown) => {
    const hasCordoned = isUnschedulable(node) && !cordonOwner(node) && cordonManagers(node).every((name) => name.includes("autoscaler"));
    const spec = {
      ...(hasCordoned && { unschedulable: null }),
      ...(what !== "cordon" && { taints: taintsOf(node).filter((one) => !isAutoscalerTaint(textAt(one, "key"))) }),
    };
    return {
      done: undefined,
      ...(hasTaint(node, "ToBeDeletedByClusterAutoscaler") && Object.keys(spec).length > 0 && { patch: { spec } }),
    };
  };
  if (await readNode(access, machine, operation, signal)) await changeNode(access, machine, operation, decide, signal);
}
