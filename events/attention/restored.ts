import { lightsout } from "../problems/command.ts";
import type { Problem } from "../problems/problem.ts";
import { isAsleep, type LedgerEntry } from "../state/ledger.ts";
import { listed, plural } from "../util/text/words.ts";
import type { SiteRecords } from "./site.ts";

/**
 * Machines that are on although a restored backup wants them off. The order that switched them on may be lost, and nothing recovers or
 * reports a machine that is meant to be off. Sleep and battery end without a person, and the other cases left out have entries of their own.
 */
export function onSinceBackup({ ledger, placeOf, power, restored, runs }: SiteRecords): Problem[] {
  if (!restored) return [];
  const busy = new Set(runs.map(({ key }) => key));
  const isFromBackup = (entry: LedgerEntry): boolean =>
    entry.want === "off" &&
    !isAsleep(entry) &&
    !entry.shed &&
    !entry.oldEtcd &&
    !entry.partly &&
    Date.parse(entry.since ?? "") <= Date.parse(restored.backupAt);
  const machines = [...ledger.values()]
    .filter(isFromBackup)
    .map(({ machine }) => machine)
    .filter((machine) => placeOf(machine) && !busy.has(machine) && power.get(machine)?.state === "on")
    .toSorted();
  if (machines.length === 0) return [];
  return [
    {
      kind: "on-since-backup",
      severity: "normal",
      what: `${listed(machines)} ${plural(machines.length, "is", "are")} on, but should be off according to the backup of ${restored.backupAt}`,
      why: "Lightsout does not recover a machine that should be off. Run power on or power off for each machine",
      machines,
      commands: [lightsout("power on", machines[0]), lightsout("power off", machines[0])],
    },
  ];
}
