import { traitsOf } from "../problems/kinds.ts";
import { type Problem, severities } from "../problems/problem.ts";
import { withAdvice } from "../problems/suggestion.ts";
import type { RunSummary } from "../runs/runs.ts";
import { withObstacles } from "./advice.ts";
import { type Coverage, type Diagnoses, type MergedProblem, uncoveredProblems, withDiagnoses } from "./diagnosed.ts";
import { withHostRestart } from "./hosts.ts";
import { withWorkingFence } from "./manual-fences.ts";
import { nextActionOfGroup } from "./next-action.ts";
import type { SiteRecords } from "./site.ts";

/** Everything that is known at one moment. */
export interface MergeInput {
  /** The problems that have lasted long enough to be listed. */
  readonly due: readonly Problem[];
  /** The problems that have not. */
  readonly pending: readonly Problem[];
  /** Entries that are listed unchanged, such as a site's own. */
  readonly plain: readonly Coverage[];
  readonly diagnoses: Diagnoses;
  /** Absent until the store was read once. */
  readonly site?: SiteRecords | undefined;
  /** The runs that were refused lately. */
  readonly refused: readonly RunSummary[];
}

/** The problems as people should see them. */
export interface Merged {
  /** What becomes of each due problem. A symptom of another problem is missing. */
  readonly reported: ReadonlyMap<Problem, MergedProblem>;
  /** The diagnoses that no other problem covers. */
  readonly diagnosed: readonly MergedProblem[];
}

/** Drops symptoms, adds each machine's diagnosis once, and puts the advice first that works now. Reads nothing. */
export function mergeProblems({ diagnoses, pending, plain, site, ...input }: MergeInput): Merged {
  const withAsked = completeQuestions([...input.due, ...pending]);
  const isSymptom = symptomsOf([...input.due.map(withAsked), ...plain]);
  const due = input.due.filter((problem) => !isSymptom(problem));
  const refused = Map.groupBy(input.refused, ({ key }) => key);
  const advise = (problem: MergedProblem): MergedProblem => (site ? withObstacles(problem, site, refused) : problem);
  const complete = (problem: Problem): Problem => withAsked(site ? withHostRestart(withWorkingFence(problem, site), due, site) : problem);
  const isUnderRepair = (machine: string): boolean | undefined => site?.placeOf(machine)?.isUnderRepair;
  const uncovered = uncoveredProblems(diagnoses, { due, pending, plain }, isUnderRepair).map((problem) =>
    site ? withAdvice(problem, nextActionOfGroup(problem.machines, site)) : problem,
  );
  return {
    reported: new Map(due.map((problem) => [problem, advise(withDiagnoses(complete(problem), diagnoses))])),
    diagnosed: uncovered.filter((problem) => !isSymptom(problem)).map(advise),
  };
}

/**
 * Returns a function that adds to a question the machines of the problems that it asks about. If the question takes the place of such a
 * problem, it also gets that problem's severity and text.
 */
function completeQuestions(problems: readonly Problem[]): (problem: Problem) => Problem {
  const byRun = Map.groupBy(problems, ({ askedBy }) => askedBy);
  return (problem) => {
    const asked = problem.kind === "question" && problem.run !== undefined ? byRun.get(problem.run) : undefined;
    if (!asked) return problem;
    const replaced = asked.find(({ kind }) => traitsOf(problem.kind).explains?.includes(kind));
    return {
      ...problem,
      machines: [...new Set([problem, ...asked].flatMap(({ machines }) => machines))],
      ...(replaced && { severity: replaced.severity, why: [replaced.what, replaced.why].filter(Boolean).join(". ") }),
    };
  };
}

/** Returns a test for whether the given problems explain another, according to `explains` in the table of kinds. */
function symptomsOf(problems: readonly Coverage[]): (problem: MergedProblem) => boolean {
  const keyOf = (kind: string, severity: string, machine = ""): string => `${kind} ${severity} ${machine}`;
  const explained = new Set<string>();
  const somewhere = new Set<string>();
  for (const { kind, machines, severity } of problems) {
    const { explains = [], isHarmless } = traitsOf(kind);
    for (const symptom of explains) {
      for (const level of severities.slice(isHarmless ? 0 : severities.indexOf(severity))) {
        somewhere.add(keyOf(symptom, level));
        if (machines.length === 0) explained.add(keyOf(symptom, level));
        for (const machine of machines) explained.add(keyOf(symptom, level, machine));
      }
    }
  }
  return ({ machines, severity, subject, urgentFor = [], ...problem }) => {
    // What explains a mass failure also explains the runs that wait for its end.
    const kind = problem.kind === "held" && subject === "storm" ? "storm" : problem.kind;
    const level = urgentFor.length > 0 ? "urgent" : severity;
    if (explained.has(keyOf(kind, level))) return true;
    if (machines.length === 0) return somewhere.has(keyOf(kind, level));
    return machines.every((machine) => explained.has(keyOf(kind, level, machine)));
  };
}
