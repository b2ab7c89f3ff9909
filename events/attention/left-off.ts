import { lightsout } from "../problems/command.ts";
import type { Problem } from "../problems/problem.ts";
import { standingLeftOff } from "../state/ledger.ts";
import { listed, plural } from "../util/text/words.ts";
import type { SiteRecords } from "./site.ts";

/** Further machines get their commands once you have decided about these. */
const maxWithCommands = 5;

/** Machines that a function has powered off before its run ended early, one problem for each function. */
export function leftOffByFunctions({ ledger, placeOf, power }: SiteRecords): Problem[] {
  const found = [...ledger.values()].flatMap((entry) => {
    const { machine, partly, quarantine } = entry;
    const leftOff = standingLeftOff(entry);
    // A quarantine, a power-off that is only partly completed, and a machine that runs again have entries of their own.
    if (!leftOff || quarantine || partly !== undefined || !placeOf(machine) || power.get(machine)?.state === "on") return [];
    return { machine, ...leftOff };
  });
  const sorted = found.toSorted((one, other) => (one.machine < other.machine ? -1 : 1));
  return [...Map.groupBy(sorted, (one) => one.function)].flatMap(([id, group]): Problem | [] => {
    const [first] = group;
    if (!first) return [];
    const machines = group.map(({ machine }) => machine);
    const them = plural(machines.length, "it", "them");
    const choices = machines.slice(0, maxWithCommands).flatMap((name) => [lightsout("power on", name), lightsout("power off", name)]);
    return {
      kind: "left-off",
      subject: id,
      severity: machines.some((machine) => placeOf(machine)?.role === "control-plane") ? "urgent" : "normal",
      what: `${listed(machines)} ${plural(machines.length, "is", "are")} still off: the function ${id} powered ${them} off and did not finish`,
      why: `Nothing will power ${them} on. Use power on to return a machine to service, or power off to keep it off`,
      machines,
      commands: [...choices, lightsout("show", first.run)],
    };
  });
}
