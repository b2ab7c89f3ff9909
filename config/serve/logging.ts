import { type DestinationStream, pino } from "pino";
import { releaseText, stepText, takeoverText } from "#adapters/cli/journal.ts";
import type { LogLevel } from "#adapters/cli/log-levels.ts";
import { paint, printable, shortened } from "#adapters/cli/mod.ts";
import { createProgress, type Progress } from "#adapters/cli/progress.ts";
import { type Fact, harmlessJson, type RunName, type RuntimeLog, type Titled, undoneWords } from "#events";

/** Writes messages of every level; `atLevel` filters them. */
export interface LogOutput extends RuntimeLog {
  note(level: LogLevel, message: string, about?: Readonly<Record<string, string>>): void;
}

const levelColours = { debug: "cyan", warn: "yellow", error: "red" } as const;

/** The maximum length of a logged message, in characters. Devices can send texts of any length. */
const most = 2000;

/** Formats a journal entry as one line for a person. Returns `undefined` for entries that only machines need. */
function formatFact(fact: Titled<Fact> & { readonly wasReleased?: boolean }, isBrief = false): string | undefined {
  switch (fact.is) {
    case "started":
      return fact.event.type === fact.function ? "run started" : `run started by the event ${fact.event.type}`;
    case "done":
      if (fact.undone) return `${paint("red", "✘")} ${stepText(fact)}: ${undoneWords[fact.undone]}`;
      return fact.timedOut ? `${paint("red", "✘")} ${stepText(fact)}: timed out` : `${paint("green", "✔")} ${stepText(fact)}`;
    case "waiting":
      return `… ${stepText(fact, fact.reason)}`;
    case "intent":
      if (isBrief) return `${paint("yellow", "→")} ${stepText(fact)}`;
      return `${paint("yellow", "→")} ${fact.verb} (guards: ${fact.verdicts.length === 0 ? "none" : fact.verdicts.every((verdict) => verdict.says === "allow") ? `all ${fact.verdicts.length} allow` : "not all allow"})`;
    case "outcome":
      if (isBrief && fact.result === "done") return `${paint("green", "✔")} ${stepText(fact)}`;
      if (isBrief && fact.result === "already") return `${paint("green", "✔")} ${stepText(fact)}: not needed (${fact.seen})`;
      if (fact.result === "not-done" && fact.sent === false) return `… ${stepText(fact)}: ${fact.seen}`;
      return `${fact.result === "done" || fact.result === "already" ? paint("green", "✔") : paint("red", "✘")} ${stepText(fact)}: ${fact.result}, ${fact.seen}`;
    case "failed":
      return `${paint("yellow", "!")} ${stepText(fact)}: ${fact.error}`;
    case "asked":
      return `${paint("cyan", "?")} ${fact.ask}`;
    case "decided":
      return `${fact.approved ? "approved" : "declined"} by ${fact.who}`;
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
      return takeoverText(fact.wasReleased === true);
    default:
      return undefined;
  }
}

/** The entries that a terminal leaves out, for a log that has a line for each. */
function bookkeeping(fact: Fact): string {
  if (fact.is === "obliged") return `pending cleanup: ${fact.obligation.kind} (to do it manually: ${fact.obligation.undo})`;
  if (fact.is === "cleared") return `cleaned up: ${fact.kind}`;
  if (fact.is === "inherited") return `took over the pending cleanup of run ${fact.from}`;
  if (fact.is === "resumed") return `checking whether this action took effect: ${stepText(fact)}`;
  if (fact.is === "word") return `${fact.who} reported the outcome of ${stepText(fact)}: ${fact.word}`;
  return fact.is === "released" ? releaseText : fact.is;
}

/** A step that takes longer than this is shown while it is in progress. */
const slowMs = 10_000;

interface TerminalOptions {
  /** Also prints bookkeeping, and the start of every step. */
  readonly all?: boolean | undefined;
  /** Returns the time with which the line of a run starts. Default: none. */
  readonly time?: () => string;
}

/**
 * Prints the progress of runs and messages as they happen, for a person at a terminal.
 * @param out prints a line, as `createPrinter` does
 */
export function terminalLog(out: (line: string) => void, { all, time }: TerminalOptions = {}): LogOutput {
  const runs = new Map<string, Progress<Fact>>();
  const print = ({ function: functionId, key }: RunName, fact: Titled<Fact>): void => {
    const line = formatFact(fact, !all && fact.rawResult);
    const start = time ? `${paint("dim", time())}  ` : "";
    const subject = key === functionId ? paint("bold", key) : `${paint("bold", key)} ${functionId}`;
    if (line !== undefined) out(shortened(`${start}${subject}: ${line}`, most));
  };
  return {
    fact(name: RunName, fact: Fact) {
      if (all) return print(name, fact);
      const progress = runs.get(name.run) ?? createProgress((shown: Fact) => print(name, shown), slowMs);
      progress.add(fact);
      if (fact.is === "finished" || fact.is === "released") runs.delete(name.run);
      else runs.set(name.run, progress);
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
