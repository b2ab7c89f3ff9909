import type { Problem } from "../problems/problem.ts";
import { minuteMs } from "../util/duration.ts";
import { adviceForLoss } from "./advice.ts";
import { groupByPlace, isOff, isRecoveryReplaced, patienceMs, type SiteRecords, severityOfDown } from "./site.ts";

/**
 * Machines that do not respond, and that no run handles.
 *
 * @param stopped the machines whose run waits for a person
 */
export function lostMachines(site: SiteRecords, unattended: (machine: string) => boolean, stopped: ReadonlySet<string>): Problem[] {
  const mayBeOff = (machine: string) => site.power.get(machine)?.unproven === true && !site.attested.has(machine);
  const gone = [...site.incidents.values()]
    // If a person ended the recovery, people know about the loss. But a machine that is off stays listed, and so does one that may be.
    .filter(({ ended, machine }) => (!ended || mayBeOff(machine)) && unattended(machine) && !isOff(machine, site))
    // One that has come back sick is no longer lost. Its diagnosis lists it.
    .filter(({ machine }) => !site.isSick?.(machine))
    .map((incident) => ({ ...incident, since: new Date(incident.openedAt).toISOString() }));
  const isReplaced = isRecoveryReplaced(site);
  const state = isReplaced ? "your function node-lost, which replaces the built-in recovery, has ended" : "no recovery is running";
  // A loss is closed some seconds after the run that has ended it.
  const afterMs = isReplaced ? minuteMs : patienceMs;
  return groupByPlace("lost", "switch:", gone, site.placeOf).map(({ first, who, ...found }) => ({
    ...found,
    severity: severityOfDown(found.machines, site),
    what: `${who} not responding, and ${found.machines.every((name) => stopped.has(name)) ? "a run is waiting for you" : state}`,
    why: first.last ? `${first.machine}: ${first.last.why}` : first.reason,
    ...adviceForLoss(first, site),
    afterMs: found.machines.some((machine) => site.isObserved?.(machine)) ? 0 : afterMs,
  }));
}
