import type { FunctionView, OperatorApi } from "#adapters/operator/port.ts";
import { type BaseContext, createRuns, type FunctionSpec, outcomeOfRun, type PauseSetting, pausesIn, type RunSummary } from "#events";
import { openFailure } from "../supervision/failures.ts";
import { followResults } from "../supervision/results.ts";

/** What starts a function, for people. */
function triggerOf({ on: { command, schedule, type } }: FunctionSpec): string {
  if (schedule) return `cron ${schedule.cron}`;
  return command ? `chat /${command.name} (${command.role})` : type;
}

const pausedBy = ({ isPaused, ...paused }: PauseSetting): Pick<FunctionView, "paused" | "disabled"> =>
  isPaused ? { paused, ...(paused.disabledCode !== undefined && { disabled: true }) } : {};

function resultOf(summary: RunSummary): FunctionView["recent"] {
  const outcome = outcomeOfRun(summary);
  return outcome ? [{ run: summary.run, at: summary.updatedAt, outcome }] : [];
}

const errorOf = (summary: RunSummary): NonNullable<FunctionView["lastError"]> => ({
  run: summary.run,
  at: summary.updatedAt,
  detail: outcomeOfRun(summary)?.detail ?? summary.reason,
});

/** When a function's schedule is next due. `undefined` if it has none. */
export type NextTick = (spec: FunctionSpec, now: number) => number | undefined;

/** Creates the query that lists all functions. */
export function createFunctionList({ clock, picture, specs, store }: BaseContext, nextTick?: NextTick): OperatorApi["functions"] {
  const readResults = followResults(store);
  return async () => {
    const [results, pauseOf] = await Promise.all([readResults(), pausesIn(picture)]);
    const open = Map.groupBy(await createRuns(await picture.read()).open(), (run) => run.function);
    const views = specs.map((spec): FunctionView => {
      const pause = pauseOf(spec.id);
      const next = pause?.isPaused ? undefined : nextTick?.(spec, clock.now());
      const failure = results.failures.get(spec.id);
      return {
        id: spec.id,
        builtin: !spec.own,
        trigger: triggerOf(spec),
        ...(next !== undefined && { nextAt: new Date(next).toISOString() }),
        ...(openFailure(spec, results, pause, clock.now()) && { failing: true }),
        ...(failure && { lastError: errorOf(failure.run) }),
        ...(pause && pausedBy(pause)),
        open: open.get(spec.id)?.length ?? 0,
        recent: results.recent.get(spec.id)?.flatMap(resultOf) ?? [],
      };
    });
    return views.toSorted((a, b) => Number(a.builtin) - Number(b.builtin) || a.id.localeCompare(b.id));
  };
}
