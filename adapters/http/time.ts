import { z } from "zod";
import type { Clock } from "#events";
import { type Duration, humanDuration, isDuration, withDeadline } from "#events";
import { ProblemError } from "./problem.ts";

const message = 'must be a duration such as "90s", "5m" or "2h"';

/** A duration: `"90s"`, `"5m"`, `"2h"`. At most six digits, so that now plus the duration is always a valid date. */
export const duration = z
  .string()
  .regex(/^\d{1,6}(\.\d{1,3})?(ms|s|m|h|d)$/, { error: message, abort: true })
  .refine((text): text is Duration => isDuration(text), message)
  .meta({ examples: ["90s", "5m", "2h"] });

/** A time as ISO 8601. */
export const timestampOf = (time: number): string => new Date(time).toISOString();

/**
 * Returns the result of `work`, or throws `LO_HTTP_TIMEOUT` (503) after `ms`. After a timeout the work continues, so its outcome is
 * unknown.
 *
 * @param discard gets a result that arrives too late
 */
export async function withHttpTimeout<Result>(
  clock: Clock,
  ms: number,
  work: Promise<Result>,
  discard: (late: Result) => void = () => undefined,
): Promise<Result> {
  const late = () =>
    new ProblemError(503, "LO_HTTP_TIMEOUT", `Timed out after ${humanDuration(ms)}; the request may still take effect`, {
      hint: "Check GET /v1/runs before you send it again, or send it again with the same id",
    });
  try {
    return await withDeadline(clock, ms, () => work, { late });
  } catch (error) {
    work.then(discard, () => undefined);
    throw error;
  }
}
