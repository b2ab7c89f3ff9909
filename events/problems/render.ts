import { commandText, isAction, lightsout } from "./command.ts";
import { isProblemKind, traitsOf } from "./kinds.ts";
import type { NewEntry } from "./list.ts";
import { type Problem, problemId } from "./problem.ts";
import { type Advice, suggestionsOf } from "./suggestion.ts";

/** The entry that people see for a problem. */
export function renderProblem(problem: Problem): NewEntry {
  const { faults, kind, machines, parts, run, severity, since, what, why } = problem;
  return {
    id: problemId(problem),
    kind,
    severity,
    what,
    ...(why !== undefined && { why }),
    machines,
    ...(traitsOf(kind).isOutage && machines.length > 0 && { down: true }),
    ...(parts && { parts }),
    ...(run !== undefined && { run }),
    ...renderAdvice(problem),
    ...(isProblemKind(kind) && { help: commandText(lightsout("help problem", kind)) }),
    ...(since !== undefined && { since }),
    ...(faults && { faults }),
  };
}

/** The fields of an entry that say what to do. A command that is offered twice is shown once. */
export function renderAdvice(advice: Advice): Pick<NewEntry, "hands" | "commands" | "actions" | "advice"> {
  const { commands, hands } = advice;
  const actions = new Map(commands.filter(isAction).map((action) => [commandText(action), action]));
  return {
    ...(hands !== undefined && { hands }),
    commands: [...new Set(commands.map(commandText))],
    actions: [...actions.values()],
    advice: suggestionsOf(advice),
  };
}
