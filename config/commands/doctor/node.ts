import type { NodeView } from "#adapters/cluster/port.ts";
import { isPlaceholderUuid, sameUuid } from "#events";
import type { MachineConfig } from "../../schema/schema.ts";
import { type DoctorFinding, failure, ok, warning } from "./check.ts";

/** Checks that a machine's Node exists, runs on this machine, and is alive. */
export function checkNode(machine: MachineConfig, nodes: ReadonlyMap<string, NodeView> | undefined, now: number): readonly DoctorFinding[] {
  if (!nodes) return [];
  const node = nodes.get(machine.node);
  if (!node)
    return [
      warning(
        "Node",
        `the cluster has no Node ${machine.node}`,
        `Set node: <name> for ${machine.name} as \`kubectl get nodes\` prints it; ignore this if it is not installed yet`,
      ),
    ];
  return [identityOf(machine, node), lifeOf(node, now)];
}

function identityOf({ uuid }: MachineConfig, { name, systemUUID }: NodeView): DoctorFinding {
  if (isPlaceholderUuid(systemUUID))
    return warning(
      "Node",
      `${name} reports no usable uuid (${systemUUID || "none"})`,
      "The Node cannot be matched to the machine, so Lightsout asks for approval before disrupting it",
    );
  if (uuid === undefined) return ok("Node", `${name} runs on ${systemUUID}; the inventory has no uuid to compare`);
  if (sameUuid(systemUUID, uuid)) return ok("Node", `${name} runs on this machine: the uuids agree`);
  return failure(
    "Node",
    `${name} runs on ${systemUUID}, the inventory says ${uuid}: names are swapped, or the uuid is wrong`,
    "Correct this machine's node or uuid before you run any action on it",
  );
}

function lifeOf({ leaseRenewed, leaseSeconds = 40, name, ready, readyReason }: NodeView, now: number): DoctorFinding {
  if (ready !== "true")
    return warning("life", `${name} is not Ready${readyReason === undefined ? "" : ` (${readyReason})`}`, `kubectl describe node ${name}`);
  const at = Date.parse(leaseRenewed ?? "");
  if (!Number.isFinite(at))
    return warning(
      "life",
      `${name} is Ready and has no lease`,
      "Check the kubelet. Without a lease, Lightsout cannot detect that the Node has stopped responding",
    );
  const age = now - at;
  // The kubelet renews the lease with the time of its own clock.
  if (Math.abs(age) <= Math.max(leaseSeconds * 1000, 60_000)) return ok("life", `${name} is Ready, and renews its lease`);
  const seen = `${name} is Ready, and its lease was renewed ${Math.round(Math.abs(age) / 1000)} s ${age > 0 ? "ago" : "in the future"}`;
  return warning("life", seen, "It may be about to fail, or its clock is wrong: check its kubelet and NTP");
}
