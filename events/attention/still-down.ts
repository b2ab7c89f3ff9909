import { builtinTypeOf } from "../catalogue/shadowing.ts";
import type { NewEntry } from "../problems/list.ts";
import { renderAdvice } from "../problems/render.ts";
import { isRecovery } from "../state/incidents.ts";
import { restoreApiFirst } from "./advice.ts";
import type { MergedProblem } from "./diagnosed.ts";
import { handlingRun, isBlocked, isRestarting } from "./machine-runs.ts";
import { nextActionOfGroup } from "./next-action.ts";
import { groupByPlace, isDown, isHeld, type SiteRecords } from "./site.ts";

const reportedDown = (entries: readonly NewEntry[]): Set<string> =>
  new Set(entries.flatMap(({ down, machines }) => (down ? machines : [])));

/**
 * Keeps a machine listed from its first report until it is back, or until an operator decides otherwise. Other problems end with their
 * runs or begin after a delay, and the gap between two of them would look like the end of the outage.
 *
 * @param before the entries that were listed until now
 * @param now the entries that will be listed
 */
export function stillDown(before: readonly NewEntry[], now: readonly NewEntry[], site: SiteRecords): MergedProblem[] {
  const dropped = [...reportedDown(before).difference(reportedDown(now))]
    .filter((machine) => isDown(machine, site) && !site.isReady(machine) && !site.incidents.get(machine)?.ended && !isHeld(machine, site))
    .map((machine) => ({ machine, run: handlingRun(machine, site) }));
  const { handled = [], waiting = [] } = Object.groupBy(dropped, ({ run }) => {
    const bringsItBack = run !== undefined && (isRestarting(run) || (isRecovery(builtinTypeOf(run.event)) && !isBlocked(run)));
    return bringsItBack ? "handled" : "waiting";
  });
  const group = (machines: typeof dropped) => groupByPlace("down", "switch:", machines, site.placeOf);
  return [
    ...group(handled).map(({ kind, machines, subject, who }): MergedProblem => {
      const what = `${who} still down, and Lightsout is working on it`;
      return { kind, subject: `in-progress/${subject}`, severity: "news", machines, what, ...nextActionOfGroup(machines, site) };
    }),
    ...group(waiting).map(({ first: { machine, run }, kind, machines, subject, who }): MergedProblem => {
      const why = run?.reason ?? site.incidents.get(machine)?.last?.why;
      return {
        kind,
        subject: `waiting/${subject}`,
        severity: "normal",
        urgentFor: machines,
        machines,
        what: `${who} still down`,
        ...(why !== undefined && { why: `${machine}: ${why}` }),
        ...nextActionOfGroup(machines, site),
      };
    }),
  ];
}

/** Without the Kubernetes API, a diagnosis stays listed as it was. Its advice must still be something that works now. */
export function withCurrentAdvice(entry: NewEntry, site: SiteRecords): NewEntry {
  const { hands, machines } = entry;
  const [first] = machines;
  // Manual work on an unhealthy machine, such as replacing a disk, needs no API.
  if (first === undefined || (entry.kind === "sick" && hands !== undefined)) return entry;
  const down = machines.filter((machine) => isDown(machine, site));
  const current = down.length > 0 ? nextActionOfGroup(down, site) : restoreApiFirst(first);
  const { hands: _, ...kept } = entry;
  return { ...kept, ...renderAdvice(current) };
}
