import { type DestinationStream, pino } from "pino";
import type { LogLevel } from "#adapters/cli/log-levels.ts";
import { paint, printable, shortened } from "#adapters/cli/mod.ts";
import { type Fact, harmlessJson, type RunName, type RuntimeLog } from "#events";

/** Writes messages of every level; `atLevel` filters them. */
export interface LogOutput extends RuntimeLog {
  note(level: LogLevel, message: string, about?: Readonly<Record<string, string>>): void;
}

const levelColours = { debug: "cyan", warn: "yellow", error: "red" } as const;

/** The maximum length of a logged message, in characters. Devices can send texts of any length. */
const most = 2000;

/** Formats a journal entry as one line for a person. Returns `undefined` for entries that only machines need. */
function formatFact(fact: Fact): string | undefined {
  switch (fact.is) {
    case "started":
      return `${fact.event.type} received: run started`;
    case "done":
      return fact.timedOut ? `${paint("red", "✘")} ${fact.step}: timed out` : `${paint("green", "✔")} ${fact.step}`;
    case "waiting":
      return `… ${fact.paused ? fact.reason : fact.step}`;
    case "intent":
      return `${paint("yellow", "→")} ${fact.verb} (guards: ${fact.verdicts.length === 0 ? "none" : fact.verdicts.every((verdict) => verdict.says === "allow") ? `all ${fact.verdicts.length} allow` : "not all allow"})`;
    case "outcome":
      if (fact.result === "not-done" && fact.sent === false) return `… ${fact.step}: ${fact.seen}`;
      return `${fact.result === "done" || fact.result === "already" ? paint("green", "✔") : paint("red", "✘")} ${fact.step}: ${fact.result}, ${fact.seen}`;
    case "failed":
      return `${paint("yellow", "!")} ${fact.step}: ${fact.error}`;
    case "asked":
      return `${paint("cyan", "?")} ${fact.ask}`;
    case "decided":
      return `${fact.approved ? "approved" : "refused"} by ${fact.who}`;
    case "judged":
      return fact.verdicts
        .filter((verdict) => verdict.says !== "allow")
        .map((verdict) => `${verdict.guard} says ${verdict.says}: ${verdict.reason}`)
        .join("; ");
    case "parked":
      return `${paint("red", "parked")}: ${fact.reason}`;
    case "finished":
      return `finished ${fact.status}${[fact.result, fact.reason].map((text) => (text ? `: ${text}` : "")).join("")}`;
    case "interrupted":
      return `${paint("yellow", "interrupted")}: ${fact.reason}`;
    case "restarted":
      return "run restarted";
    case "fenced":
      return "taken over from a Lightsout instance that stopped";
    default:
      return undefined;
  }
}

/** The entries that a terminal leaves out, for a log that has a line for each. */
function bookkeeping(fact: Fact): string {
  if (fact.is === "obliged") return `to clean up later: ${fact.obligation.kind} (by hand: ${fact.obligation.undo})`;
  if (fact.is === "cleared") return `cleaned up: ${fact.kind}`;
  if (fact.is === "inherited") return `took over the pending cleanup of run ${fact.from}`;
  if (fact.is === "resumed") return `checking whether this action took effect: ${fact.step}`;
  if (fact.is === "word") return `${fact.who} reported the outcome of ${fact.step}: ${fact.word}`;
  return fact.is === "released" ? "this instance is stopping; another will continue the run" : fact.is;
}

/**
 * Prints journal entries and messages as they happen, for a person at a terminal.
 * @param out prints a line, as `createPrinter` does
 */
export function terminalLog(out: (line: string) => void): LogOutput {
  return {
    fact({ function: functionId, key }: RunName, fact: Fact) {
      const line = formatFact(fact);
      if (line !== undefined) out(shortened(`${paint("bold", key)} ${functionId}: ${line}`, most));
    },
    note(level, message) {
      out(shortened(`${level === "info" ? "" : `${paint(levelColours[level], level)} `}${message}`, most));
    },
  };
}

/**
 * Logs JSON lines for a log collector. Control characters are replaced or escaped, because the collector may show the lines in a terminal
 * unchanged. Only names, steps and reasons are logged: credentials are wrapped and never reach a log.
 * @param to default: the standard output
 */
export function jsonLog(to: DestinationStream = pino.destination(1)): LogOutput {
  const log = pino({ base: null, level: "debug", hooks: { streamWrite: harmlessJson } }, to);
  const cleaned = (text: string) => shortened(printable(text, { coloured: false }), most);
  return {
    fact: ({ run, function: functionId, key }, fact) =>
      log.info(
        { run, function: functionId, key, fact: fact.is, ...("step" in fact ? { step: fact.step } : {}) },
        cleaned(formatFact(fact) ?? bookkeeping(fact)),
      ),
    note: (level, message, about = {}) => log[level](about, cleaned(message)),
  };
}
