import { type Problem, problemId } from "../problems/problem.ts";
import { withAdvice } from "../problems/suggestion.ts";
import { type ManualFence, manualFenceOf, manualFenceText } from "../state/manual-fence.ts";
import { canBeCut } from "./advice.ts";
import { downHosts, isLeftStopped } from "./hosts.ts";
import { runsOf } from "./machine-runs.ts";
import { nextAction } from "./next-action.ts";
import { groupByPlace, type SiteRecords, severityOfDown } from "./site.ts";

const kindByCause = {
  "no-bmc": "lost",
  "failed-wake": "lost",
  "no-proof": "lost",
  "silent-bmc": "bmc-lost",
  "silent-outlets": "outlets-lost",
} as const;

/** Whether the machine's recovery depends on an operator, because it cannot cut the power. */
export const hasManualFence = (machine: string, { incidents }: SiteRecords): boolean => manualFenceOf(incidents.get(machine)) !== undefined;

/** Whether an operator was asked to unplug the machine. Machines that only need a check are grouped by place, like any others. */
export const isOperatorFencing = (machine: string, { incidents }: SiteRecords): boolean =>
  (manualFenceOf(incidents.get(machine))?.stage ?? "check") !== "check";

/**
 * One problem for each machine that an operator fences, because each needs its own confirmation. It has the id that any outage in its place
 * would have, unless another problem has that id.
 */
export function manualFences(site: SiteRecords, others: readonly Problem[]): Problem[] {
  const taken = new Set(others.map(problemId));
  return [...site.incidents.values()].flatMap(({ machine, manualFence: fence, openedAt }): Problem | [] => {
    if (!fence || !isOperatorFencing(machine, site) || downHosts(site).has(machine)) return [];
    const { what, why } = manualFenceText(machine, fence);
    const severity = fence.stage === "unplug" ? "urgent" : severityOfDown([machine], site);
    const kind = kindByCause[fence.cause];
    const [place] = groupByPlace(kind, "switch:", [{ machine }], site.placeOf);
    const subject = place && !taken.has(problemId(place)) ? place.subject : machine;
    taken.add(problemId({ kind, subject }));
    return {
      kind,
      subject,
      severity,
      machines: [machine],
      what: isLeftStopped(machine, site) ? `${machine} is off, and its host is back. You may start it` : what,
      why: severity === "urgent" ? withUrgentDetail(why, machine, fence, site) : why,
      ...nextAction(machine, site),
      since: new Date(openedAt).toISOString(),
    };
  });
}

/** The cure for a second writer is a fence. If no device can give one, the problem gets the machine's next action instead. */
export function withWorkingFence(problem: Problem, site: SiteRecords): Problem {
  const [machine] = problem.machines;
  if (problem.kind !== "second-writer" || machine === undefined) return problem;
  const hasDevice = canBeCut(site.placeOf(machine)) && !site.power.get(machine)?.silent && !hasManualFence(machine, site);
  return hasDevice ? problem : withAdvice(problem, nextAction(machine, site));
}

/** Adds the error of the machine's BMC or outlets. If they still report the power state, only the recovery has seen an error. */
export function withDeviceError(why: string, machine: string, site: SiteRecords): string {
  const { cause, run } = site.incidents.get(machine)?.manualFence ?? {};
  if (cause !== "silent-bmc" && cause !== "silent-outlets") return why;
  const error = site.power.get(machine)?.silent?.why ?? runsOf(machine, site).find((one) => one.run === run)?.stalled;
  return error === undefined ? why : `${why} (${error})`;
}

/** A fenced machine becomes urgent again if its workloads fail elsewhere. That alert must not just repeat that no pod waits. */
function withUrgentDetail(why: string, machine: string, { pods, stage }: ManualFence, site: SiteRecords): string {
  if (stage === "unplug") return withDeviceError(why, machine, site);
  if (stage !== "plug-in" || pods.length > 0) return why;
  return site.placeOf(machine)?.role === "control-plane"
    ? `${why}, but the cluster is missing a control plane`
    : "Its pods were freed, but not all of its workloads are known to run elsewhere. Check them and the other machines";
}
