// What the open runs do for a machine, and what they need from a person.

import { controlPlaneLost } from "../catalogue/cluster.ts";
import { hypervisorLost, reviveRequested } from "../catalogue/power.ts";
import { builtinTypeOf } from "../catalogue/shadowing.ts";
import { approvalCommand } from "../problems/approval-command.ts";
import { lightsout } from "../problems/command.ts";
import type { Advice } from "../problems/suggestion.ts";
import { ownHalfInstallation } from "../runs/journal-queries.ts";
import type { RunSummary } from "../runs/runs.ts";
import { isRecovery } from "../state/incidents.ts";
import type { SiteRecords } from "./site.ts";

/** Each list of runs is indexed once, because thousands of machines may be down together. */
const indexes = new WeakMap<readonly RunSummary[], ReadonlyMap<string, readonly RunSummary[]>>();

/** The open runs of a machine, oldest first. */
export function runsOf(machine: string, { runs }: SiteRecords): readonly RunSummary[] {
  const index = indexes.get(runs) ?? Map.groupBy(runs, ({ key }) => key);
  indexes.set(runs, index);
  return index.get(machine) ?? [];
}

/** The machine's open `revive` run. A second request would only wait behind it. */
export const openRevivalOf = (machine: string, site: SiteRecords): RunSummary | undefined =>
  runsOf(machine, site).find(({ event }) => builtinTypeOf(event) === reviveRequested.type);

/** Whether the run waits for a person, a guard or a device. */
export const isBlocked = ({ guard, stalled, status }: RunSummary): boolean =>
  status === "asking" || status === "parked" || (guard ?? stalled) !== undefined;

/** Whether the run has switched its machine, and continues by itself. */
export const isRestarting = (run: RunSummary): boolean => run.switched !== undefined && !isBlocked(run);

const hasAim = (run: RunSummary, { specs }: SiteRecords): boolean => specs.some(({ aim, id }) => id === run.function && aim !== undefined);

/** The machine's recovery, or a run that is working on the machine now. A run that waits for a person has an entry of its own. */
export function handlingRun(machine: string, site: SiteRecords): RunSummary | undefined {
  const handling = runsOf(machine, site).filter((run) => {
    // With trust `observe` a recovery does nothing, unless it began before the trust was lowered.
    if (isRecovery(builtinTypeOf(run.event))) return run.switched !== undefined || !site.isObserved?.(machine);
    if (builtinTypeOf(run.event) === hypervisorLost.type) return true;
    return run.status !== "asking" && run.status !== "parked" && hasAim(run, site);
  });
  return handling.find(isRestarting) ?? handling[0];
}

/** Whether nothing can bring the machine back before the Kubernetes API returns. Hosts and a lost quorum are recovered without the API. */
export function waitsForApi(machine: string, site: SiteRecords): boolean {
  const needsNoApi = (run: RunSummary): boolean =>
    isRestarting(run) || [controlPlaneLost.type, hypervisorLost.type].some((type) => type === builtinTypeOf(run.event));
  return site.areNodesStale === true && !site.isObserved?.(machine) && !runsOf(machine, site).some(needsNoApi);
}

/** Whether the run waits for a person and may have switched its machine off. Other commands wait behind it. */
export function isStoppedMidway(run: RunSummary, site: SiteRecords): boolean {
  const { obligations = [], status } = run;
  return (status === "parked" || (status === "asking" && obligations.length > 0)) && hasAim(run, site);
}

/** The answers to an approval request. */
export function adviceForQuestion({ key, run, step }: RunSummary): Advice {
  return { commands: [approvalCommand(run, step, key), lightsout("approve", run, "--refuse"), lightsout("show", run)] };
}

/** How to continue a parked run. Only a person can tell which answer is true, unless the step is known to have had no effect. */
export function adviceForParked({ hadNoEffect, key, obligations = [], run, step, title = step }: RunSummary): Advice {
  const answers = hadNoEffect ? ["did-not-happen", "happened"] : ["happened", "did-not-happen"];
  const half = ownHalfInstallation(obligations);
  const abandon = lightsout("resume", run, "abandon", ...(half ? ["--confirm", half.machine] : []));
  const commands = [lightsout("show", run), ...answers.map((answer) => lightsout("resume", run, answer)), abandon];
  if (hadNoEffect) return { hands: `Fix the cause, then retry the step "${title}" with did-not-happen`, commands };
  const hands = `Check whether the step "${title}" took effect, then report the result with lightsout resume`;
  return { hands, manual: { code: "check-outcome", machine: key }, commands };
}

/** Why the recovery of a lost machine can only wait, such as a VM that Proxmox has locked or halted. */
export function busyReason(machine: string, site: SiteRecords): string | undefined {
  const { loss, mark } = site.ledger.get(machine)?.life ?? {};
  const incident = site.incidents.get(machine);
  if (mark?.activity?.code !== "bmc-busy" || mark.signs !== "alive" || incident?.state !== "open" || incident.id !== loss) return undefined;
  // Only a recovery keeps the reading up to date.
  return runsOf(machine, site).some(({ event }) => isRecovery(builtinTypeOf(event))) ? mark.activity.why : undefined;
}
