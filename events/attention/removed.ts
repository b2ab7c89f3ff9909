import { lightsout } from "../problems/command.ts";
import type { Problem } from "../problems/problem.ts";
import type { SiteRecords } from "./site.ts";

/** Machines that were removed from the cluster, and are still in the inventory. */
export function removedFromCluster({ ledger, placeOf, power }: SiteRecords): Problem[] {
  return [...ledger.values()].flatMap(({ machine, removed }): Problem | [] => {
    if (!removed || !placeOf(machine)) return [];
    const common = { kind: "removed", severity: "normal", machines: [machine] } as const;
    const seen = power.get(machine);
    if (seen?.state === "on" && !seen.silent) {
      return {
        ...common,
        subject: `${machine}/on`,
        what: `${machine} was removed from the cluster, but is on again. It may rejoin, and will not be recovered`,
        hands: `Remove ${machine} again, return it to service, or delete it from the inventory`,
        commands: [lightsout("remove", machine), lightsout("power on", machine)],
      };
    }
    return {
      ...common,
      subject: machine,
      what: `${machine} was removed from the cluster, and is still in the inventory`,
      hands: `Delete ${machine} from lightsout.yaml or its inventory file, then reload Lightsout`,
      commands: [lightsout("config check")],
    };
  });
}
