// How the diagnoses of machines join the other problems. A machine that a problem already names as down gets its cause into that problem.
// The other machines get one problem for each cause.

import { type Command, isCommand, lightsout } from "../problems/command.ts";
import { traitsOf } from "../problems/kinds.ts";
import { type Problem, problemId } from "../problems/problem.ts";
import { type Advice, needsPerson, withAdvice, withCommands } from "../problems/suggestion.ts";
import { listed } from "../util/text/words.ts";

/** Why one machine does not serve, as far as the merge must know. */
export interface DiagnosedMachine {
  readonly machine: string;
  /** `down` says no more than that the machine is silent, off or without a Node. */
  readonly kind: "down" | "sick";
  /** The same for all machines with this cause. */
  readonly subject: string;
  /** Set for the causes that change how other problems read. */
  readonly is: "off" | "missing-gpus" | "etcd" | "misconfigured" | "intermittent" | undefined;
  /** The kind of part that has failed, if that is the cause. */
  readonly part?: string | undefined;
  /** The cause as a clause. */
  readonly summary: string;
  /** The cause with its first evidence. */
  readonly cause: string;
  readonly evidence: readonly { readonly source: string; readonly text: string }[];
  /** ISO 8601. */
  readonly since: string;
  readonly advice: Advice;
  /** What can fix the cause. `repair-blocked`: a repair could, but it has failed or would be refused. */
  readonly fix: "repair" | "repair-blocked" | "manual" | undefined;
  readonly node: "ready" | "not-ready" | "absent";
  /** It is no longer likely to pass by itself. */
  readonly isLasting: boolean;
  readonly isExamined: boolean;
  /** It has lasted so long that it is listed even while a run works on it. */
  readonly isOverdue: boolean;
  /** It is urgent even if other machines do this one's work. */
  readonly isUrgent: boolean;
  /** The machine responds, so its recovery only waits. */
  readonly isBeyondRecovery?: boolean;
  readonly isHeld: boolean;
  readonly isQuarantined: boolean;
  /** Whether it gets a problem of its own if no other covers it. */
  readonly needsPerson: boolean;
}

/** The diagnoses, by machine. */
export type Diagnoses = ReadonlyMap<string, DiagnosedMachine>;

/** A problem after the merge. */
export interface MergedProblem extends Problem {
  /** It is urgent, whatever its `severity`, unless other machines do the work of all these. */
  readonly urgentFor?: readonly string[];
}

/** The part of a problem or an entry that decides what it covers. */
export type Coverage = Pick<Problem, "severity" | "machines"> & { readonly kind: string };

type Group = readonly DiagnosedMachine[];

/** So many causes fit into another problem. */
const maxCauses = 3;

const namesOf = (group: Group): string[] => group.map(({ machine }) => machine);
const isOnlyDown = ({ kind }: DiagnosedMachine): boolean => kind === "down";
const isForRepair = ({ fix }: DiagnosedMachine): boolean => fix === "repair" || fix === "repair-blocked";
/** Whether the machine is new, and needs only its installation. */
export const awaitsInstall = ({ advice, machine }: DiagnosedMachine): boolean => isCommand(advice.commands[0], "install", machine);
/** A machine that never had a Node has no pods. */
const strandsPods = ({ is, node }: DiagnosedMachine): boolean => node === "not-ready" && is !== "intermittent";

function coveredBy({ kind, machines, severity }: Coverage, diagnoses: Diagnoses): Group {
  const { covers, isWait } = traitsOf(kind);
  // News reaches nobody, and offers no repair.
  if (!covers || (severity === "news" && (isWait || covers === "missing-gpus"))) return [];
  const all = machines.flatMap((machine) => diagnoses.get(machine) ?? []);
  if (covers === "down") return all.filter(isOnlyDown);
  return covers === "any-diagnosis" ? all : all.filter(({ is }) => is === covers);
}

/** Whether the diagnosis is certain enough to show. */
export const isCertain = (one: DiagnosedMachine): boolean => one.isLasting || one.isExamined || one.isOverdue;

/** Whether the diagnosis is certain, and says more than the problem. */
function addsTo({ kind }: Coverage, one: DiagnosedMachine): boolean {
  const { isWait, omits } = traitsOf(kind);
  const isSaid = isOnlyDown(one) && !isWait && omits !== "down" && !(omits === "off" && one.is === "off");
  return !isSaid && isCertain(one);
}

/** The machines whose causes are added to the problem, by cause. A cause that does not fit gets a problem of its own. */
function causesIn(problem: Coverage, covered: Group): Group[] {
  const added = covered.filter((one) => addsTo(problem, one));
  return [...Map.groupBy(added, problemId).values()].slice(0, maxCauses);
}

/** The problem with the causes of its machines, and with advice that fits those causes. */
export function withDiagnoses(problem: Problem, diagnoses: Diagnoses): MergedProblem {
  const { covers, inheritsUrgency } = traitsOf(problem.kind);
  const covered = coveredBy(problem, diagnoses);
  if (covered.length === 0 || covers === "missing-gpus" || covers === "etcd")
    return withoutRestarts(withPowerOnLater(problem, diagnoses), diagnoses);
  const [first] = covered;
  if (first && problem.kind === "off" && covered.length === problem.machines.length && covered.every(awaitsInstall))
    return {
      ...withAdvice(problem, first.advice),
      severity: "normal",
      what: `${listed(problem.machines)}: off, and not in the cluster yet`,
    };
  const causes = causesIn(problem, covered);
  const only = problem.machines.length === 1 ? covered[0] : undefined;
  const explained = withCauses(problem, causes, only);
  const advised = only && causes.length > 0 ? withNextStep(only, explained) : explained;
  const urgent = inheritsUrgency ? causes.flat().filter((one) => !isOnlyDown(one) && strandsPods(one)) : [];
  return { ...withoutRestarts(advised, diagnoses), urgentFor: namesOf(urgent) };
}

function withCauses(problem: Problem, causes: readonly Group[], only: DiagnosedMachine | undefined): Problem {
  const lines = causes.flatMap((group) => {
    const text = group[0]?.cause;
    // The reason of a failed run may quote the cause, which is then not repeated.
    return text && !`${problem.what} ${problem.why}`.includes(text) ? `${listed(namesOf(group))}: ${text}` : [];
  });
  const logged = only?.evidence.slice(1).filter(({ source }) => source === "bmc") ?? [];
  const why = [...lines, ...(problem.why === undefined ? [] : [problem.why]), ...logged.slice(-2).map(({ text }) => text)].join(" · ");
  const takesSummary = problem.kind === "lost" && problem.manual?.code !== "plug-in";
  const what = only && causes.length > 0 && takesSummary ? `${problem.what}: ${only.summary}` : problem.what;
  return { ...problem, what, ...(why !== "" && { why }) };
}

/** The next step for a single machine follows its cause, unless a run waits. */
function withNextStep(one: DiagnosedMachine, problem: Problem): Problem {
  const { hasNextAction, isWait } = traitsOf(problem.kind);
  if (hasNextAction || one.isHeld) return problem;
  return isWait ? { ...problem, commands: [...problem.commands, ...one.advice.commands] } : withAdviceOf(one, problem);
}

/** Puts the advice for a machine's cause before other advice. */
export function withAdviceOf<Advised extends Advice>(one: DiagnosedMachine, advice: Advised): Advised {
  // A quarantine must be released first, and its own advice says when.
  if (one.isQuarantined && one.fix !== "manual") return advice;
  // A recovery refuses a machine that answers, and a misconfigured machine fails in the same way after any restart.
  const isFutile = (command: Command): boolean =>
    one.is === "misconfigured" ? isRestartOf(one.machine, command) : isForRepair(one) && isCommand(command, "recover", one.machine);
  const others = advice.commands.filter((command) => !isFutile(command));
  return withAdvice(advice, withCommands(one.advice, ...others));
}

/** `power on` finishes leftover work only on a machine that serves, and would take over the repair that gets it there. */
function withPowerOnLater(problem: Problem, diagnoses: Diagnoses): Problem {
  const { unfinished } = traitsOf(problem.kind);
  const one = diagnoses.get(problem.machines[0] ?? "");
  if (!unfinished || !one || !isCommand(problem.commands[0], "power on", one.machine)) return problem;
  // A machine without a Node can be cleaned up at once.
  const isTooEarly = unfinished === "cleanup" ? !isOnlyDown(one) && one.node !== "absent" : !isOnlyDown(one) || isForRepair(one);
  if (!isTooEarly) return problem;
  const why = [problem.why, `Fix this before you run power on: ${one.summary}`].filter(Boolean).join(" · ");
  return { ...problem, why, commands: [lightsout("why", one.machine), ...problem.commands] };
}

const isRestartOf = (machine: string, command: Command): boolean =>
  isCommand(command, "recover", machine) || isCommand(command, "power cycle", machine);

/** Removes the commands that would power-cycle machines whose next boot fails in the same way. */
function withoutRestarts(problem: Problem, diagnoses: Diagnoses): Problem {
  const misconfigured = problem.machines.filter((machine) => diagnoses.get(machine)?.is === "misconfigured");
  const restarts = (command: Command): boolean => misconfigured.some((machine) => isRestartOf(machine, command));
  const others = problem.commands.filter((command) => !restarts(command));
  return others.length === problem.commands.length ? problem : { ...problem, commands: [lightsout("why", misconfigured[0]), ...others] };
}

/**
 * One problem for each cause that no other problem covers.
 *
 * @param others `due` are listed with their causes, `pending` will be, and `plain` are entries to which no cause can be added
 */
export function uncoveredProblems(
  diagnoses: Diagnoses,
  { due, pending, plain }: Readonly<Record<"due" | "pending" | "plain", readonly Coverage[]>>,
  isUnderRepair?: (machine: string) => boolean | undefined,
): MergedProblem[] {
  const shownIn = (problem: Coverage): Group => {
    const covered = coveredBy(problem, diagnoses);
    return [...covered.filter((one) => isOnlyDown(one) && !addsTo(problem, one)), ...causesIn(problem, covered).flat()];
  };
  // An intermittent fault may keep another problem pending for ever.
  const canWait = ({ is, isOverdue }: DiagnosedMachine): boolean => !isOverdue && is !== "intermittent" && is !== "misconfigured";
  const shown = new Set([
    ...due.flatMap(shownIn),
    ...plain.flatMap((entry) => coveredBy(entry, diagnoses)).filter(isOnlyDown),
    ...pending.flatMap((problem) => coveredBy(problem, diagnoses)).filter(canWait),
  ]);
  const uncovered = [...diagnoses.values()].filter((one) => one.needsPerson && !shown.has(one));
  // Machines that no repair helps any more need other advice.
  const subjectOf = ({ fix, subject }: DiagnosedMachine): string => (fix === "repair-blocked" ? `${subject}/by-hand` : subject);
  // Machines under repair would make a single failure look like a large one.
  const isExpected = (one: DiagnosedMachine): boolean => isOnlyDown(one) && isUnderRepair?.(one.machine) === true;
  const groups = Map.groupBy(uncovered, (one) => (isExpected(one) ? `repair/${subjectOf(one)}` : subjectOf(one)));
  return [...groups].flatMap(([subject, group]) => problemOf(subject, group) ?? []);
}

function problemOf(subject: string, unsorted: Group): MergedProblem | undefined {
  const group = unsorted.toSorted((one, other) => (one.machine < other.machine ? -1 : 1));
  const first = group.find(({ advice }) => needsPerson(advice)) ?? group[0];
  if (!first) return undefined;
  const isAlone = group.length === 1;
  const state = first.kind === "sick" ? "unhealthy" : "down";
  const why = first.evidence
    .slice(0, 5)
    .map(({ text }) => text)
    .join("; ");
  return {
    kind: first.kind,
    subject,
    severity: group.some(({ isUrgent }) => isUrgent) ? "urgent" : "normal",
    urgentFor: namesOf(group.filter(strandsPods)),
    what: `${isAlone ? `${first.machine} is` : `${group.length} machines are`} ${state}: ${first.summary}`,
    ...(why && { why: isAlone ? why : `${first.machine}: ${why}` }),
    machines: namesOf(group),
    ...(first.part !== undefined && { parts: [first.part] }),
    ...first.advice,
    since: group.map(({ since }) => since).toSorted()[0] ?? first.since,
    // A machine that has just started may be about to serve.
    afterMs: group.some(({ isLasting }) => isLasting) ? 0 : 60_000,
  };
}
