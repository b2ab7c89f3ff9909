import {
  type BaseContext,
  type Command,
  counted,
  type FunctionSpec,
  lightsout,
  listed,
  type PauseSetting,
  type Problem,
  type ProblemSource,
  pausesIn,
  personText,
  type RunSummary,
  type RunWarnings,
  runWarningsRecord,
  warningLine,
  warningsOfFunction,
} from "#events";
import { isRunbookId } from "../../shared/rules/descriptions.ts";
import { type OpenFailure, openFailure } from "./failures.ts";
import { fileProblem } from "./file-problems.ts";
import { faultsRecord } from "./records.ts";
import { followRefusedRequests } from "./refused-requests.ts";
import { followResults } from "./results.ts";

/** How long a stopped loop or a refused restart stays listed. */
const refusalMs = 12 * 3_600_000;

/** Finds paused built-in functions, functions that fail, are disabled or have warnings, stopped loops, and refused requests. */
export function functionProblems(runtime: BaseContext): ProblemSource {
  const { clock, picture, specs, store } = runtime;
  const requests = followRefusedRequests(runtime);
  const readResults = followResults(store, requests.note);
  const byId = new Map(specs.map((spec) => [spec.id, spec]));
  return async () => {
    const [results, pauseOf, faults = {}] = await Promise.all([readResults(), pausesIn(picture), faultsRecord.inPicture(picture)]);
    const runWarnings = await runWarningsRecord.inPicture(picture);
    // An operator who pauses, resumes or removes a function has dealt with its earlier faults.
    const isOpen = ({ outcome, updatedAt }: RunSummary, withinMs: number): boolean =>
      clock.now() - Date.parse(updatedAt) < withinMs &&
      (outcome?.fault?.functions ?? []).every((id) => byId.has(id) && !pauseOf(id)?.isPaused && (pauseOf(id)?.since ?? "") <= updatedAt);
    const refusals = Map.groupBy(
      results.refused.filter((run) => isOpen(run, refusalMs)),
      (run) => `${run.outcome?.fault?.kind}/${culpritsOf(run)}`,
    );
    return [
      ...Object.entries(faults).flatMap(([name, fault]) => {
        const { function: id = "" } = fault;
        return fileProblem(name, fault, { event: byId.get(id)?.on.type, now: clock.now(), pause: pauseOf(id) }) ?? [];
      }),
      ...specs.flatMap((spec) => ofPause(spec, pauseOf(spec.id))),
      ...specs.flatMap((spec) => ofWarnings(spec, runWarnings, pauseOf(spec.id))),
      ...ofFailures(specs.flatMap((spec) => openFailure(spec, results, pauseOf(spec.id), clock.now()) ?? [])),
      ...[...refusals.values()].flatMap((runs) => ofRefusals(runs, byId)),
      ...requests.problems((run, by) => isOpen(run, refusalMs) && !pauseOf(by)?.isPaused && (pauseOf(by)?.since ?? "") <= run.updatedAt),
    ];
  };
}

function ofPause({ id, on, own }: FunctionSpec, pause: PauseSetting | undefined): Problem[] {
  if (!pause?.isPaused || pause.disabledCode !== undefined || own === "added") return [];
  return [
    {
      kind: "function-paused",
      subject: id,
      severity: "normal",
      machines: [],
      what: `The function ${id} is paused, so ${on.type} events are not handled`,
      why: `${personText(pause.by)} paused it${pause.reason ? `: ${pause.reason}` : ""}`,
      since: pause.since,
      commands: [lightsout("functions resume", id)],
    },
  ];
}

/**
 * Returns one problem for all warnings about a file. Its severity is `news`, unless the function replaces a built-in function by accident.
 */
function ofWarnings(spec: FunctionSpec, runWarnings: RunWarnings, pause: PauseSetting | undefined): Problem[] {
  const { acts, file, id, own, replaces } = spec;
  const warnings = file === undefined ? [] : warningsOfFunction(spec, runWarnings, pause?.since);
  const [first] = warnings;
  if (!first) return [];
  // Up to 0.6.0 there was no `replaces`. A function that has a runbook's id and event, and actions of its own, is meant to do its work.
  const isDeliberate = replaces || (own === "replacement" && acts.length > 0);
  const isAccident = isRunbookId(id) && !isDeliberate;
  return [
    {
      kind: "function-warning",
      subject: id,
      severity: isAccident ? "normal" : "news",
      machines: [],
      what: `Your function ${id} ${isAccident ? "replaces the built-in function" : `has ${counted(warnings.length, "warning")}`}`,
      why: warningLine(first),
      hands: `Correct ${file}`,
      commands: [lightsout("functions"), lightsout("reload")],
    },
  ];
}

/** The maximum number of errors that are quoted in a problem about several functions. */
const maxQuoted = 3;

/** Returns one problem for all failing functions, so that they cannot crowd out the problems of machines. */
function ofFailures(failures: readonly OpenFailure[]): Problem[] {
  const newestFirst = failures.toSorted((one, other) => Date.parse(other.last.updatedAt) - Date.parse(one.last.updatedAt));
  const [first, ...others] = newestFirst;
  if (!first) return [];
  const { isRepeated, last } = first;
  const ids = newestFirst.map((failure) => failure.last.function);
  const commands = [lightsout("show", last.run), ...ids.map((id) => lightsout("functions pause", id))];
  const shared = { kind: "function-error", severity: "normal", machines: [], commands } as const;
  if (others.length === 0) {
    const what = `The function ${last.function} ${isRepeated ? "keeps failing" : "failed"}`;
    return [{ ...shared, subject: last.function, what, why: detailOf(last) }];
  }
  const quoted = newestFirst.slice(0, maxQuoted).map((failure) => `${failure.last.function}: ${detailOf(failure.last)}`);
  const why = [...quoted, ...(ids.length > maxQuoted ? ["and more: lightsout functions"] : [])].join(" · ");
  return [{ ...shared, what: `${ids.length} functions failed: ${listed(ids)}`, why }];
}

const detailOf = ({ outcome, reason }: RunSummary): string => outcome?.detail ?? reason;

function culpritsOf({ outcome }: RunSummary): string[] {
  const { functions = [], sender = "a removed function" } = outcome?.fault ?? {};
  return functions.length > 0 ? functions.toSorted() : [sender];
}

/** Returns one problem for all runs that were refused for the same cause. */
function ofRefusals(runs: readonly RunSummary[], specs: ReadonlyMap<string, FunctionSpec>): Problem[] {
  const last = runs.at(-1);
  const fault = last?.outcome?.fault;
  if (!last || !fault) return [];
  const culprits = culpritsOf(last);
  const pauses: Command[] = fault.functions.filter((id) => specs.get(id)?.own).map((id) => lightsout("functions pause", id));
  const shared = {
    subject: culprits.join("+"),
    severity: "normal",
    why: detailOf(last),
    commands: [lightsout("show", last.run), ...pauses],
  } as const;
  if (fault.kind === "loop")
    return [{ ...shared, kind: "function-loop", machines: [], what: `Lightsout stopped a loop of functions: ${listed(culprits)}` }];
  const machines = [...new Set(runs.map(({ key }) => key))].toSorted();
  return [
    {
      ...shared,
      kind: "function-budget",
      machines,
      what: `${listed(culprits)} requested more restarts of ${listed(machines)} than the budget allows`,
    },
  ];
}
