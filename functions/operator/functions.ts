import type { FunctionView, OperatorApi } from "#adapters/operator/port.ts";
import {
  type BaseContext,
  createRuns,
  type FunctionSpec,
  outcomeOfRun,
  type PauseSetting,
  pausesIn,
  type RunSummary,
  runWarningsRecord,
  warningsOfFunction,
} from "#events";
import { openFailure } from "../monitoring/supervision/failures.ts";
import { followResults } from "../monitoring/supervision/results.ts";
import { isRunbookId, runbookDescriptions } from "../shared/rules/descriptions.ts";
import { fieldsOf } from "./event-fields.ts";

/** Describes the trigger of a function for display. */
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

/** The part of a function's view that only a reload changes. */
function describe(spec: FunctionSpec, bus: BaseContext["bus"]): Pick<FunctionView, "description" | "replaces" | "event"> {
  const { id, on, own } = spec;
  if (!own) return isRunbookId(id) ? { description: runbookDescriptions[id] } : {};
  // An event is sent by name. If the site defines an event with the same name, that name refers to the site's event instead.
  const canBeSent = on.origin !== "internal" && bus.known.get(on.type) === on;
  const fields = canBeSent ? fieldsOf(on) : undefined;
  return { ...(isRunbookId(id) && { replaces: true }), ...(canBeSent && { event: { type: on.type, ...(fields && { fields }) } }) };
}

/** When a function's schedule is next due. `undefined` if it has none. */
export type NextTick = (spec: FunctionSpec, now: number) => number | undefined;

/** Creates the query that lists all functions. */
export function createFunctionList({ bus, clock, picture, specs, store }: BaseContext, nextTick?: NextTick): OperatorApi["functions"] {
  const readResults = followResults(store);
  return async () => {
    const [results, pauseOf, runWarnings] = await Promise.all([readResults(), pausesIn(picture), runWarningsRecord.inPicture(picture)]);
    const open = Map.groupBy(await createRuns(await picture.read()).open(), (run) => run.function);
    const views = specs.map((spec): FunctionView => {
      const pause = pauseOf(spec.id);
      const next = pause?.isPaused ? undefined : nextTick?.(spec, clock.now());
      const failure = results.failures.get(spec.id);
      const warnings = warningsOfFunction(spec, runWarnings, pause?.since);
      return {
        id: spec.id,
        builtin: !spec.own,
        ...describe(spec, bus),
        trigger: triggerOf(spec),
        ...(warnings.length > 0 && { warnings }),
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
