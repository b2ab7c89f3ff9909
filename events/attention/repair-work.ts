// Work on a machine that is out for repair looks like a series of failures. Those problems stay listed, but as news.
import { nodeLost } from "../catalogue/node.ts";
import { builtinTypeOf } from "../catalogue/shadowing.ts";
import { lightsout } from "../problems/command.ts";
import { traitsOf } from "../problems/kinds.ts";
import type { AttentionEntry } from "../problems/list.ts";
import { type Problem, problemId } from "../problems/problem.ts";
import { withCommands } from "../problems/suggestion.ts";
import { plural } from "../util/text/words.ts";
import { byHand } from "./advice.ts";
import { runsOf } from "./machine-runs.ts";
import { nextAction } from "./next-action.ts";
import { groupByPlace, isDown, type RepairWork, type SiteRecords } from "./site.ts";

/**
 * Adds the machines that are out for repair. An outage that has alerted people does not turn into news, because the end of its message
 * would read as an all-clear.
 */
export function withRepairs(site: SiteRecords, found: ReadonlyMap<string, RepairWork>, listed: readonly AttentionEntry[]): SiteRecords {
  if (found.size === 0) return site;
  const outages = listed.filter(({ down, kind = "", severity }) => down && severity !== "news" && traitsOf(kind).duringRepair);
  const alerted = new Set(outages.flatMap(({ machines }) => machines));
  const repairs = new Map([...found].map(([machine, work]) => [machine, alerted.has(machine) ? { isQuiet: false } : work]));
  const placeOf: SiteRecords["placeOf"] = (machine) => {
    const place = site.placeOf(machine);
    return place && repairs.get(machine)?.isQuiet ? { ...place, isUnderRepair: true } : place;
  };
  return { ...site, repairs, placeOf };
}

/** A hold names machines only while it blocks their runs. */
function machinesOf({ kind, machines, subject = "" }: Problem, heldBySubject: ReadonlyMap<string, string>): readonly string[] {
  const held = kind === "hold" && machines.length === 0 ? heldBySubject.get(subject) : undefined;
  return held === undefined ? machines : [held];
}

/** Whoever has requested a run expects its questions, so only those of an automatic recovery can wait. */
const isAskedByRecovery = ({ machines, run }: Problem, site: SiteRecords): boolean =>
  machines.flatMap((machine) => runsOf(machine, site)).some((one) => one.run === run && builtinTypeOf(one.event) === nodeLost.type);

function mayComeFromWork({ kind }: Problem, machine: string, site: SiteRecords): boolean {
  const isBeingRestarted = site.diagnoses?.get(machine)?.is === "intermittent" && site.repairs?.get(machine)?.isCordoned === true;
  if (kind === "sick") return isBeingRestarted || isDown(machine, site);
  const { duringRepair } = traitsOf(kind);
  return (
    duringRepair === "expected" || (duringRepair === "expected-while-down" && (site.isReady(machine) === false || isDown(machine, site)))
  );
}

/** Returns a function that gives the fields of an entry that change if repair work explains its problem. */
export function repairFields(
  site: SiteRecords,
  listed: readonly AttentionEntry[],
): (problem: Problem) => Partial<Pick<AttentionEntry, "outForRepair" | "severity">> {
  const { holds, repairs } = site;
  const heldBySubject = new Map(holds.filter(({ scope }) => scope === "machine").map(({ name }) => [`machine/${name}`, name]));
  const alerting = new Set(listed.flatMap(({ id, severity }) => (severity === "news" ? [] : id)));
  return (problem) => {
    const machines = machinesOf(problem, heldBySubject);
    if (machines.length === 0 || !machines.every((machine) => repairs?.has(machine) && mayComeFromWork(problem, machine, site))) return {};
    if (problem.kind === "question" && !isAskedByRecovery(problem, site)) return {};
    // A fan that failed before the shutdown would otherwise alert people again at each boot.
    const isOlder = traitsOf(problem.kind).duringRepair !== "expected" && alerting.has(problemId(problem));
    const isQuiet = !isOlder && machines.every((machine) => repairs?.get(machine)?.isQuiet);
    return { outForRepair: true, ...(isQuiet && { severity: "news" }) };
  };
}

/** Cordoned machines that have stayed down. This one problem alerts people, however the symptoms change. */
export function overdueRepairs(site: SiteRecords): Problem[] {
  const overdue = [...(site.repairs ?? [])].flatMap(([machine, { isOverdue, isQuiet }]) => (isQuiet && isOverdue ? { machine } : []));
  return groupByPlace("cordoned-down", "rack", overdue, site.placeOf).map(({ first: { machine }, who, ...found }) => {
    const next = nextAction(machine, site);
    const advice = byHand(
      `If someone is working on ${machine}, hold it. Otherwise: ${next.hands ?? "bring it back"}`,
      machine,
      lightsout("hold", machine, "--for", "1d", "--reason", "repair"),
    );
    return {
      ...found,
      severity: "normal",
      what: `${who} cordoned by someone else, and ${plural(found.machines.length, "has", "have")} been down for over an hour`,
      why: "No pod is stuck, but no hold says that the downtime is planned",
      ...withCommands(advice, ...next.commands),
    };
  });
}
