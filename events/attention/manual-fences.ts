import { type Problem, problemId } from "../problems/problem.ts";
import { manualFenceOf, manualFenceText } from "../state/manual-fence.ts";
import { nextAction } from "./next-action.ts";
import { groupByPlace, type SiteRecords, severityOfDown } from "./site.ts";

const kindByCause = { "no-bmc": "lost", "failed-wake": "lost", "silent-bmc": "bmc-lost", "silent-outlets": "outlets-lost" } as const;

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
    if (!fence || !isOperatorFencing(machine, site)) return [];
    const { what, why } = manualFenceText(machine, fence);
    const error = fence.stage === "unplug" ? site.power.get(machine)?.silent?.why : undefined;
    const kind = kindByCause[fence.cause];
    const [place] = groupByPlace(kind, "switch:", [{ machine }], site.placeOf);
    const subject = place && !taken.has(problemId(place)) ? place.subject : machine;
    taken.add(problemId({ kind, subject }));
    return {
      kind,
      subject,
      severity: fence.stage === "unplug" ? "urgent" : severityOfDown([machine], site),
      machines: [machine],
      what,
      why: error === undefined ? why : `${why}: ${error}`,
      ...nextAction(machine, site),
      since: new Date(openedAt).toISOString(),
    };
  });
}
