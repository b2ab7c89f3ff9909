import type { FunctionSpec, PauseSetting, RunSummary } from "#events";
import type { Results } from "./results.ts";

const minFailures = 3;
/** How long a failure counts: long enough for a weekly function to fail three times. */
const failureMs = 21 * 86_400_000;

/** A function's failure that somebody must deal with. */
export interface OpenFailure {
  readonly last: RunSummary;
  /** The function's latest runs all failed, or it fails repeatedly between successes. */
  readonly isRepeated: boolean;
}

const hasFailed = (run: RunSummary | undefined): boolean => run?.outcome?.fault?.kind === "error";

/**
 * Returns the function's open failure, if any. A site's function counts as failing from its first failure until it succeeds, and a built-in
 * function only if it fails repeatedly. A function that keeps failing between successes still counts as failing, because each new failure
 * would otherwise send a new notification.
 */
export function openFailure(
  { id, own }: FunctionSpec,
  { failures, recent }: Results,
  pause: PauseSetting | undefined,
  now: number,
): OpenFailure | undefined {
  // An operator who pauses or resumes a function has dealt with its earlier failures.
  const counts = ({ updatedAt }: RunSummary): boolean =>
    now - Date.parse(updatedAt) < failureMs && !pause?.isPaused && (pause?.since ?? "") <= updatedAt;
  const newestFirst = recent.get(id)?.filter(counts) ?? [];
  const inRow = newestFirst.slice(0, minFailures).filter(hasFailed);
  const relapses = newestFirst.filter((run, index) => hasFailed(run) && !hasFailed(newestFirst[index + 1]));
  const last = newestFirst.find(hasFailed);
  if (last && Math.max(inRow.length, relapses.length) >= minFailures) return { last, isRepeated: true };
  const failure = failures.get(id);
  if (!own || !failure || failure.hasSucceededSince || !hasFailed(failure.run) || !counts(failure.run)) return undefined;
  return { last: failure.run, isRepeated: false };
}
