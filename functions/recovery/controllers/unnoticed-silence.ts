import type { NodeView } from "#adapters/cluster/port.ts";
import type { Inventory } from "#adapters/inventory/port.ts";
import { filterAsync, groupByPlace, lightsout, type Problem, type RuntimeContext } from "#events";
import { isSilentUnnoticed } from "../../shared/fleet/leases.ts";

/** Reports machines whose lease is minutes late while their Node stays Ready. No recovery starts for them. */
export async function findUnnoticedSilence(runtime: RuntimeContext, nodes: readonly NodeView[], inventory: Inventory): Promise<Problem[]> {
  const silent = nodes.flatMap((node) => (node.machine !== undefined && isSilentUnnoticed(runtime, node) ? { machine: node.machine } : []));
  const unexplained = await filterAsync(silent, async ({ machine }) => {
    const { claims, incidents, ledger } = runtime;
    const [entry, holder, incident] = await Promise.all([ledger.of(machine), claims.holder(machine), incidents.of(machine)]);
    return entry.want !== "off" && !holder && incident?.state !== "open";
  });
  return groupByPlace("late-lease", "rack", unexplained, (machine) => inventory.machine(machine)).map(
    ({ first: { machine }, who, ...found }): Problem => ({
      ...found,
      severity: "urgent",
      what: `${who} possibly hung, and will not be recovered automatically: the Node is Ready, but its lease has not been renewed for minutes`,
      why: "Other Nodes renew their leases, and Kubernetes has not marked this Node Unknown",
      hands: "Check that kube-controller-manager is running, then check the machine's console. Power-cycle it only if it hangs",
      commands: [lightsout("why", machine), lightsout("doctor"), lightsout("power cycle", machine, "--hard", "--confirm", machine)],
    }),
  );
}
