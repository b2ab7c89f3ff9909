import {
  type BaseContext,
  type Command,
  type FunctionSpec,
  lightsout,
  listed,
  type PauseSetting,
  type Problem,
  type ProblemSource,
  pausesIn,
  personText,
  type RunSummary,
} from "#events";
import { followRefusedRequests } from "./refused-requests.ts";
import { followResults } from "./results.ts";

const minFailures = 3;
/** How long a failure counts: long enough for a weekly function to fail three times. */
const failureMs = 21 * 86_400_000;
/** How long a stopped loop or a refused restart stays listed. */
const refusalMs = 12 * 3_600_000;

/** Finds paused built-in functions, functions that keep failing, stopped loops, and restarts that a budget refused. */
export function functionProblems(runtime: BaseContext): ProblemSource {
  const { clock, picture, specs, store } = runtime;
  const requests = followRefusedRequests(runtime);
  const readResults = followResults(store, requests.note);
  const byId = new Map(specs.map((spec) => [spec.id, spec]));
  return async () => {
    const [{ recent, refused }, pauseOf] = await Promise.all([readResults(), pausesIn(picture)]);
    // Whoever pauses, resumes or removes a function has dealt with its faults.
    const isOpen = ({ outcome, updatedAt }: RunSummary, withinMs: number): boolean =>
      clock.now() - Date.parse(updatedAt) < withinMs &&
      (outcome?.fault?.functions ?? []).every((id) => byId.has(id) && !pauseOf(id)?.isPaused && (pauseOf(id)?.since ?? "") <= updatedAt);
    const refusals = Map.groupBy(
      refused.filter((run) => isOpen(run, refusalMs)),
      (run) => `${run.outcome?.fault?.kind}/${culpritsOf(run)}`,
    );
    return [
      ...specs.flatMap((spec) => ofPause(spec, pauseOf(spec.id))),
      ...specs.flatMap(({ id }) => ofFailures(id, recent.get(id)?.filter((run) => isOpen(run, failureMs)) ?? [])),
      ...[...refusals.values()].flatMap((runs) => ofRefusals(runs, byId)),
      ...requests.problems((run, by) => isOpen(run, refusalMs) && !pauseOf(by)?.isPaused && (pauseOf(by)?.since ?? "") <= run.updatedAt),
    ];
  };
}

function ofPause({ id, on, own }: FunctionSpec, pause: PauseSetting | undefined): Problem[] {
  if (!pause?.isPaused || own === "added") return [];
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

const hasFailed = (run: RunSummary | undefined): boolean => run?.outcome?.fault?.kind === "error";

/** A function keeps failing if its last runs all failed, or if it fails again and again between successes. */
function ofFailures(id: string, newestFirst: readonly RunSummary[]): Problem[] {
  const failed = newestFirst.filter(hasFailed);
  const inRow = newestFirst.slice(0, minFailures).filter(hasFailed);
  const relapses = newestFirst.filter((run, index) => hasFailed(run) && !hasFailed(newestFirst[index + 1]));
  const [last] = failed;
  if (!last || Math.max(inRow.length, relapses.length) < minFailures) return [];
  return [
    {
      kind: "function-error",
      subject: id,
      severity: "normal",
      machines: [],
      what: `The function ${id} keeps failing`,
      why: detailOf(last),
      commands: [lightsout("show", last.run), lightsout("functions pause", id)],
    },
  ];
}

const detailOf = ({ outcome, reason }: RunSummary): string => outcome?.detail ?? reason;

function culpritsOf({ outcome }: RunSummary): string[] {
  const { functions = [], sender = "a removed function" } = outcome?.fault ?? {};
  return functions.length > 0 ? functions.toSorted() : [sender];
}

/** One problem for the refused runs of one cause. */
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
