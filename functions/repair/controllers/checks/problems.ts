import { lightsout, listed, type Problem } from "#events";
import type { MachineChecks } from "../../../shared/records/checks.ts";

/** One problem for each check that has failed, and one for each that has no result. */
export function checkProblems(records: readonly MachineChecks[]): Problem[] {
  const notPassed = records
    .flatMap(({ machine, results }) => results.filter(({ is }) => is !== "passed").map((result) => ({ ...result, machine })))
    .sort((one, other) => one.machine.localeCompare(other.machine));
  return [...Map.groupBy(notPassed, ({ is, name }) => `${is} ${name}`).values()].flatMap((group): Problem[] => {
    const [first] = group;
    if (!first) return [];
    const { is, machine, name, seen } = first;
    const machines = group.map((one) => one.machine);
    const hasFailed = is === "failed";
    return [
      {
        kind: hasFailed ? "check-failed" : "check-not-started",
        subject: name,
        severity: "normal",
        machines,
        what: `The check ${name} ${hasFailed ? "failed" : "has no result"} on ${listed(machines)}`,
        why: `${machine}: ${seen}`,
        hands: hasFailed
          ? "Fix the cause, and check again. Until then, cordon the Node if it must not take pods"
          : "Fix the check or its permissions, and check again. For Jobs, run: lightsout file rbac-checks.yaml | kubectl apply -f -",
        commands: [lightsout("check", machine, "--only", name)],
      },
    ];
  });
}
