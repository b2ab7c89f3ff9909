import type { Trusted } from "#adapters/operator/port.ts";
import { cut, type Entry, humanDuration, type RunSummary, type Verdict } from "#events";
import { paint } from "./text.ts";

/** A time of day in UTC, with the date if it is not the day of `now`. */
export function timeText(at: number, now: number): string {
  const text = new Date(at).toISOString();
  const today = text.slice(0, 10) === new Date(now).toISOString().slice(0, 10);
  return today ? `${text.slice(11, 19)}Z` : `${text.slice(0, 10)} ${text.slice(11, 19)}Z`;
}

/** A step's result, if it has one. */
const resultText = (result: unknown): string => (result === undefined || result === null ? "" : `: ${cut(JSON.stringify(result), 120)}`);
/** A step and its message. Many waits repeat the step's name as their reason, so it is printed once. */
const stepText = (step: string, detail: string): string =>
  detail === step || detail.startsWith(`${step}:`) || detail === "" ? detail || step : `${step}: ${detail}`;
const good = (text: string) => paint("green", text);
const bad = (text: string) => paint("red", text);
const warning = (text: string) => paint("yellow", text);

/** A guard's verdict as a line. */
export const verdictText = ({ guard, says, reason }: Verdict): string => `${guard}: ${says === "allow" ? says : warning(says)} (${reason})`;

/** The trust level in force, and why it is lower than the one that was set, if so. */
export const trustLine = ({ trust, trustInForce, trustWhy }: Trusted): string =>
  trust === trustInForce ? trust : `${trustInForce}: ${trust} is set, but ${trustWhy}`;

/** One journal entry as a line of progress. */
export const entryLine = (entry: Entry, now: number): string => `${paint("dim", timeText(entry.at, now))}  ${entryText(entry)}`;

function entryText(entry: Entry): string {
  switch (entry.is) {
    case "started":
      return `started: ${entry.function} for ${entry.key}, because of ${entry.event.type}`;
    case "interrupted":
      return `${warning("interrupted")}: ${entry.reason}`;
    case "restarted":
      return `begins anew, with revision ${entry.revision}`;
    case "fenced":
      return `taken over from ${entry.victim}`;
    case "released":
      return "released: its worker stops, and another continues it";
    case "inherited":
      return `inherits from ${entry.from}: ${entry.obligations.map(({ kind }) => kind).join(", ") || "nothing"}`;
    case "done":
      if (entry.timedOut) return `${bad("timed out")}  ${entry.step}`;
      return `${good("done")}  ${entry.step}${resultText(entry.result)}`;
    case "failed":
      if (entry.refused !== undefined) return `${bad("refused")}  ${entry.step}: ${entry.error}`;
      return `${bad("failed")}  ${entry.step} (attempt ${entry.attempt}): ${entry.error}`;
    case "waiting":
      return `waits  ${stepText(entry.step, entry.reason)}${entry.until === undefined ? "" : `, at most ${humanDuration(Math.max(0, entry.until - entry.at))}`}`;
    case "obliged":
      return `has set ${entry.obligation.kind} on ${entry.obligation.machine} (to undo it by hand: ${entry.obligation.undo})`;
    case "cleared":
      return `has undone ${entry.kind}`;
    case "intent":
      return `${paint("bold", "acts")}  ${entry.step}: ${entry.verb} ${entry.machine} (before: ${entry.before})`;
    case "resumed":
      return `resumed; checks whether this happened: ${entry.step}`;
    case "outcome":
      return `${entry.result === "cannot-tell" ? warning(entry.result) : good(entry.result)}  ${stepText(entry.step, entry.seen)}`;
    case "judged":
      return `guards  ${entry.step}: ${entry.verdicts.map(verdictText).join("; ") || "none"}`;
    case "asked":
      return `${warning("asks")}  ${stepText(entry.step, entry.ask)}`;
    case "decided":
      return `${entry.approved ? good("approved") : bad("refused")} by ${speaker(entry)}${entry.note === undefined ? "" : `: ${entry.note}`}`;
    case "parked":
      return `${warning("parked")}  ${stepText(entry.step, entry.reason)}`;
    case "word":
      return `${speaker(entry)} says of ${entry.step}: ${entry.word}`;
    case "finished":
      return `${entry.status === "ok" ? good("finished ok") : bad(`finished ${entry.status}`)}${entry.reason === undefined ? "" : `: ${entry.reason}`}`;
  }
}

/** Who answered, and through which entry point. */
const speaker = ({ who, door }: { readonly who: string; readonly door?: string }): string =>
  door === undefined ? who : `${who} over ${door}`;

/** What a person can do next about a run that waits for them. */
export function nextLines(run: string, waiting: Extract<Entry, { is: "asked" | "parked" }>): string[] {
  if (waiting.is === "asked") {
    return [`It asks ${waiting.from}: ${waiting.ask}`, `Decide with: lightsout approve ${run}   (or: lightsout approve ${run} --refuse)`];
  }
  return [
    `It has stopped at "${waiting.step}": ${waiting.reason}`,
    ...waiting.undo.map((command) => `  To undo it by hand: ${command}`),
    `Look at the machine, then report what happened: lightsout resume ${run} happened|did-not-happen|abandon`,
  ];
}

/** A run in one line. */
export function summaryLine(run: RunSummary): string {
  const reason = run.reason === run.step || run.reason === run.status ? "" : ` (${run.reason})`;
  return `${run.run}  ${run.function} for ${run.key}: ${run.status}${run.step === undefined ? "" : ` at "${run.step}"`}${reason}`;
}
