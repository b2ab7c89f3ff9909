import type { FunctionView, OperatorApi } from "#adapters/operator/port.ts";
import { type BaseContext, createRuns, type FunctionSpec, outcomeOfRun, type PauseSetting, pausesIn, type RunSummary } from "#events";
import { followResults } from "../supervision/results.ts";

/** What starts a function, for people. */
function triggerOf({ on: { command, schedule, type } }: FunctionSpec): string {
  if (schedule) return `cron ${schedule.cron}`;
  return command ? `chat /${command.name} (${command.role})` : type;
}

const pausedBy = ({ isPaused, ...paused }: PauseSetting): Pick<FunctionView, "paused"> => (isPaused ? { paused } : {});

function resultOf(summary: RunSummary): FunctionView["recent"] {
  const outcome = outcomeOfRun(summary);
  return outcome ? [{ run: summary.run, at: summary.updatedAt, outcome }] : [];
}

/** Creates the query that lists all functions. */
export function createFunctionList({ picture, specs, store }: BaseContext): OperatorApi["functions"] {
  const readResults = followResults(store);
  return async () => {
    const [{ recent }, pauseOf] = await Promise.all([readResults(), pausesIn(picture)]);
    const open = Map.groupBy(await createRuns(await picture.read()).open(), (run) => run.function);
    const views = specs.map((spec): FunctionView => {
      const pause = pauseOf(spec.id);
      return {
        id: spec.id,
        builtin: !spec.own,
        trigger: triggerOf(spec),
        ...(pause && pausedBy(pause)),
        open: open.get(spec.id)?.length ?? 0,
        recent: recent.get(spec.id)?.flatMap(resultOf) ?? [],
      };
    });
    return views.toSorted((a, b) => Number(a.builtin) - Number(b.builtin) || a.id.localeCompare(b.id));
  };
}
