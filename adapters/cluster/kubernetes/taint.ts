import { admit, type Permit } from "#events";
import { field, items } from "./json.ts";
import { changeNode, type NodeAccess, readNode } from "./nodes.ts";
import { OUT_OF_SERVICE } from "./view.ts";

/**
 * The out-of-service taint (https://kubernetes.io/docs/concepts/cluster-administration/node-shutdown/#non-graceful-node-shutdown):
 * Kubernetes then deletes the Node's pods and detaches its volumes by force. If the machine still runs, this corrupts file systems. So
 * `proof` must confirm before every write, including a retry after a conflict, that the machine is off.
 */
export async function taintOutOfService(
  access: NodeAccess,
  machine: string,
  permit: Permit,
  proof: () => Promise<void>,
): Promise<"set" | "already"> {
  admit(permit, machine, "taint-out-of-service");
  return await changeNode<"set" | "already">(
    access,
    machine,
    "taint out of service",
    (node) => {
      if (hasTaint(node)) return { done: "already" };
      const taints = [...items(field(node, "spec", "taints")), { key: OUT_OF_SERVICE, value: "nodeshutdown", effect: "NoExecute" }];
      return proof().then(() => ({ patch: { spec: { taints } }, done: "set" as const, gate: () => permit.gate() }));
    },
    permit.signal,
  );
}

/** Removes the taint. Does nothing if the taint or the Node does not exist. */
export const untaintOutOfService = (access: NodeAccess, machine: string, signal?: AbortSignal): Promise<void> =>
  removeTaint(access, machine, OUT_OF_SERVICE, "untaint out of service", signal);

/** Removes the taints with this key. Idempotent, also without a Node. */
export async function removeTaint(
  access: NodeAccess,
  machine: string,
  key: string,
  operation: string,
  signal?: AbortSignal,
): Promise<void> {
  if (!(await readNode(access, machine, operation, signal))) return;
  await changeNode<void>(
    access,
    machine,
    operation,
    (node) => {
      const taints = items(field(node, "spec", "taints"));
      const kept = taints.filter((taint) => field(taint, "key") !== key);
      if (kept.length === taints.length) return { done: undefined };
      return { patch: { spec: { taints: kept.length > 0 ? kept : null } }, done: undefined };
    },
    signal,
  );
}

function hasTaint(node: unknown): boolean {
  return items(field(node, "spec", "taints")).some((taint) => field(taint, "key") === OUT_OF_SERVICE);
}
