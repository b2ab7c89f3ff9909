import { type LogLevel, logLevels } from "#adapters/cli/log-levels.ts";
import type { Fact, RunName, RuntimeLog } from "#events";
import { debugChannel } from "#events/util/debug.ts";
import { traceRedfish } from "../wire/trace.ts";
import type { LogOutput } from "./logging.ts";

/** Leaves out what is below `level`. At `debug`, it also logs the debug messages of the whole process until it is closed. */
export function atLevel(level: LogLevel, output: LogOutput): RuntimeLog & { close(): void } {
  const isLogged = (other: LogLevel): boolean => logLevels.indexOf(other) >= logLevels.indexOf(level);
  const stop = isLogged("debug") ? subscribeToDebug(output) : undefined;
  return {
    fact(name, fact): void {
      if (isLogged("debug")) logVerdicts(output, name, fact);
      if (isLogged("info")) output.fact(name, fact);
    },
    note(noteLevel, message, about): void {
      if (isLogged(noteLevel)) output.note(noteLevel, message, about);
    },
    close: () => stop?.(),
  };
}

function subscribeToDebug(output: LogOutput): () => void {
  const onMessage = (message: unknown): void => output.note("debug", String(message));
  debugChannel.subscribe(onMessage);
  const stopRedfish = traceRedfish();
  return () => {
    stopRedfish();
    debugChannel.unsubscribe(onMessage);
  };
}

function logVerdicts(output: LogOutput, { key, run }: RunName, fact: Fact): void {
  if (!("verdicts" in fact)) return;
  for (const { guard, reason, says } of fact.verdicts) {
    output.note("debug", `${key} ${fact.step}: guard ${guard} says ${says}: ${reason}`, { run });
  }
}
