import { Failure } from "./failure.ts";

/** From the most detailed to the least. */
export const logLevels = ["debug", "info", "warn", "error"] as const;
export type LogLevel = (typeof logLevels)[number];

/** Reads a level in any case; throws if it is unknown. */
export function readLogLevel(given: string): LogLevel {
  const level = logLevels.find((known) => known === given.toLowerCase());
  if (level) return level;
  throw new Failure("usage", `"${given}" is not a log level`, {
    hint: `Set --log-level or LIGHTSOUT_LOG_LEVEL to one of: ${logLevels.join(", ")}`,
  });
}
