import { lightsout } from "../problems/command.ts";
import type { Problem } from "../problems/problem.ts";
import { listed } from "../util/text/words.ts";
import type { SiteRecords } from "./site.ts";

/** Further runs get their commands once you have cancelled these. */
const maxWithCommands = 5;

/** Runs whose sleeps have outlasted their timeout, one problem for each function. */
export function overdueFunctions({ placeOf, runs }: SiteRecords): Problem[] {
  const found = runs.filter(({ overdue }) => overdue).toSorted((one, other) => (one.run < other.run ? -1 : 1));
  return [...Map.groupBy(found, (run) => run.function)].map(([id, group]): Problem => {
    const machines = [...new Set(group.flatMap(({ overdue = [] }) => overdue))].filter((name) => placeOf(name)).toSorted();
    return {
      kind: "function-overdue",
      subject: id,
      severity: "normal",
      what: `The function ${id} is still waiting after its timeout${machines.length > 0 ? `, and has not finished with ${listed(machines)}` : ""}`,
      why: "It keeps calling step.sleep, so it may never end. Machines that it has powered off or cordoned stay that way meanwhile",
      machines,
      commands: group.slice(0, maxWithCommands).flatMap(({ run }) => [lightsout("cancel", run), lightsout("show", run)]),
    };
  });
}
