import type { Problem } from "../problems/problem.ts";
import { manualFenceText } from "../state/manual-fence.ts";
import { minuteMs } from "../util/duration.ts";
import { busyReason } from "./machine-runs.ts";
import { hasManualFence, isOperatorFencing, withDeviceError } from "./manual-fences.ts";
import { nextActionOfGroup } from "./next-action.ts";
import { groupByPlace, isOff, isRecoveryReplaced, patienceMs, type SiteRecords, severityOfDown } from "./site.ts";

/** A migration or a snapshot ends sooner. */
const busyAfterMs = minuteMs;

/**
 * Machines that do not respond, and that no run brings back.
 *
 * @param stopped the machines whose run waits for a person
 */
export function lostMachines(site: SiteRecords, unattended: (machine: string) => boolean, stopped: ReadonlySet<string>): Problem[] {
  const mayBeOff = (machine: string) => site.power.get(machine)?.unproven === true && !site.attested.has(machine);
  const isStranded = (machine: string): boolean => unattended(machine) || busyReason(machine, site) !== undefined;
  const needsCheck = (machine: string): boolean => {
    const { bmc, mains } = site.placeOf(machine) ?? {};
    // The problem about a silent device names its machine.
    const hasSilentDevice = (bmc ?? mains) !== undefined && site.power.get(machine)?.silent !== undefined;
    return hasManualFence(machine, site) && !hasSilentDevice;
  };
  const gone = [...site.incidents.values()]
    // If a person ended the recovery, people know about the loss. But a machine that is off stays listed, and so does one that may be.
    .filter(({ ended, machine }) => needsCheck(machine) || ((!ended || mayBeOff(machine)) && isStranded(machine) && !isOff(machine, site)))
    .filter(({ machine }) => !isOperatorFencing(machine, site))
    // One that has come back sick is no longer lost. Its diagnosis lists it.
    .filter(({ machine }) => !site.isSick?.(machine))
    .map((incident) => ({ ...incident, since: new Date(incident.openedAt).toISOString() }));
  const isReplaced = isRecoveryReplaced(site);
  const usualState = isReplaced ? "your function node-lost, which replaces the built-in recovery, has ended" : "no recovery is running";
  // A loss is closed some seconds after the run that has ended it.
  const usualAfterMs = isReplaced ? minuteMs : patienceMs;
  return groupByPlace("lost", "switch:", gone, site.placeOf).map(({ first, who, ...found }) => {
    const fence = first.manualFence && manualFenceText(first.machine, first.manualFence);
    const waitsForPerson = found.machines.every((name) => stopped.has(name) || needsCheck(name));
    const busy = busyReason(first.machine, site);
    const cause = fence ? withDeviceError(fence.why, first.machine, site) : (busy ?? first.last?.why);
    const [state, afterMs] = busy === undefined ? [usualState, usualAfterMs] : ["no restart is possible now", busyAfterMs];
    return {
      ...found,
      severity: severityOfDown(found.machines, site),
      what:
        fence && found.machines.length === 1
          ? fence.what
          : `${who} not responding, and ${waitsForPerson ? "a run is waiting for you" : state}`,
      why: cause === undefined ? first.reason : `${first.machine}: ${cause}`,
      ...nextActionOfGroup(found.machines, site),
      afterMs: found.machines.some((machine) => site.isObserved?.(machine) || needsCheck(machine)) ? 0 : afterMs,
    };
  });
}
