import { DeviceError, isSameJson } from "#events";
import type { SavedNode } from "../../../scheduling/port.ts";
import { refusal } from "../failures.ts";
import { field, items, strings, textAt } from "../json.ts";
import { changeNode, type NodeAccess, nodePath, readNode } from "../nodes.ts";
import { CORDONED_BY, cordonOwner, FIELD_MANAGER, isUnschedulable } from "../view.ts";
import { isAutoscalerTaint, lastingTaints } from "./node.ts";

/**
 * Annotations that CNIs and controllers write anew. Those of CNIs name addresses that another Node may get meanwhile. What people set for
 * a CNI, such as Flannel's `public-ip-overwrite`, is not among them.
 */
const assigned = [
  /^flannel\.alpha\.coreos\.com\/(backend-.*|kube-subnet-manager|public-ip|public-ipv6)$/,
  /^projectcalico\.org\/(.*Addr(V6)?|WireguardPublicKey.*)$/,
  /^(network\.cilium\.io\/|io\.cilium\.network\.|k8s\.ovn\.org\/|ovn\.kubernetes\.io\/)/,
  /^(csi\.volume\.kubernetes\.io\/nodeid|node\.alpha\.kubernetes\.io\/ttl)$/,
];

/** Leaves out `podCIDR`: the controller gives the range of a deleted Node to another one, and does not notice if two Nodes have it. */
function lasting(node: unknown) {
  // We create the restored Node, so an outdated mark would make a person's cordon ours.
  const lasts = (key: string) => (key === CORDONED_BY ? cordonOwner(node) !== undefined : !assigned.some((one) => one.test(key)));
  const annotations = Object.fromEntries(Object.entries(strings(field(node, "metadata", "annotations"))).filter(([key]) => lasts(key)));
  const providerID = textAt(node, "spec", "providerID");
  return {
    metadata: { labels: strings(field(node, "metadata", "labels")), annotations },
    spec: { taints: lastingTaints(node), ...(providerID && { providerID }), ...(isUnschedulable(node) && { unschedulable: true }) },
  };
}

/** Implements `Scheduling.saveNode`. */
export async function saveNode(access: NodeAccess, machine: string, signal?: AbortSignal): Promise<SavedNode | undefined> {
  const read = await readNode(access, machine, "save node", signal);
  return read && { uid: read.lock.uid, object: lasting(read.node) };
}

/** Implements `Scheduling.deleteNode`. The garbage collector deletes the lease and the ResourceSlices, which the Node owns. */
export async function deleteNode({ client, nodeOf }: NodeAccess, machine: string, { uid }: SavedNode, signal?: AbortSignal): Promise<void> {
  const body = { apiVersion: "v1", kind: "DeleteOptions", preconditions: { uid } };
  try {
    await client.call({ method: "DELETE", path: nodePath(nodeOf(machine)), target: machine, operation: "delete node", body, signal });
  } catch (error) {
    if (!["NotFound", "Conflict"].includes(refusal(error)?.reason ?? "")) throw error;
  }
}

/** Implements `Scheduling.restoreNode`. */
export async function restoreNode(access: NodeAccess, machine: string, saved: SavedNode, signal?: AbortSignal): Promise<void> {
  const about = { target: machine, operation: "restore node" };
  const name = access.nodeOf(machine);
  const { metadata, spec } = lasting(saved.object);
  try {
    const body = { apiVersion: "v1", kind: "Node", metadata: { ...metadata, name }, spec };
    await access.client.call({ method: "POST", path: `/api/v1/nodes?fieldManager=${FIELD_MANAGER}`, ...about, body, signal });
    return;
  } catch (error) {
    if (refusal(error)?.status !== 409) throw error;
  }
  const decide = (node: unknown) => {
    if (textAt(node, "metadata", "deletionTimestamp")) {
      throw new DeviceError("LO_CLUSTER_REFUSED", { ...about, effect: "none" }, `the Node ${name} is still being deleted`, {
        hint: `Find the finalizer that blocks the deletion: kubectl get node ${name} -o yaml`,
      });
    }
    // If a Node that was never deleted lacks something, somebody has removed it.
    const patch = patchFor(node, field(node, "metadata", "uid") === saved.uid ? {} : saved.object);
    return { done: undefined, ...(patch && { patch }) };
  };
  await changeNode(access, machine, about.operation, decide, signal);
}

/** Adds what `node` lacks of `saved`, and removes the taints of cluster-autoscaler. `undefined` if that changes nothing. */
function patchFor(node: unknown, saved: unknown): object | undefined {
  const { metadata, spec } = lasting(saved);
  const lacking = (part: keyof typeof metadata) =>
    Object.fromEntries(
      Object.entries(metadata[part]).filter(([key]) => key !== CORDONED_BY && field(node, "metadata", part, key) === undefined),
    );
  const has = items(field(node, "spec", "taints"));
  const taints = [
    ...has.filter((one) => !isAutoscalerTaint(textAt(one, "key"))),
    ...spec.taints.filter(({ effect, key }) => !has.some((one) => field(one, "key") === key && field(one, "effect") === effect)),
  ];
  // GitOps makes a deleted Node again. No kubelet has reported on that one, and pods must not come before the checks of the wake.
  const cordons = spec.unschedulable && !isUnschedulable(node) && !textAt(node, "status", "nodeInfo", "bootID");
  const owner = cordons ? { [CORDONED_BY]: metadata.annotations[CORDONED_BY] ?? null } : {};
  const patch = {
    metadata: { labels: lacking("labels"), annotations: { ...lacking("annotations"), ...owner } },
    spec: { taints, providerID: textAt(node, "spec", "providerID") ? undefined : spec.providerID, ...(cordons && { unschedulable: true }) },
  };
  return isSameJson(patch, { metadata: { labels: {}, annotations: {} }, spec: { taints: has } }) ? undefined : patch;
}
