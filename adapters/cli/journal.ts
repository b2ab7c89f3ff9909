import type { RunCause, RunStory, Trusted } from "#adapters/operator/port.ts";
import type { Entry, Obligation, RunSummary, Verdict } from "#events";
import { humanDuration } from "#plain";
import type { Line } from "./layout.ts";
import { paint, timeText } from "./text.ts";
import { withValue } from "./values.ts";

/** A step and its message. Many waits repeat the step's name as their reason, so it is printed once. */
const stepText = (step: string, detail: string): string =>
  detail === step || detail.startsWith(`${step}:`) || detail === "" ? detail || step : `${step}: ${detail}`;
const good = (text: string) => paint("green", text);
const bad = (text: string) => paint("red", text);
const warning = (text: string) => paint("yellow", text);

const verbs = { allow: "allows", refuse: "refuses", wait: "makes it wait", ask: "asks a person", observe: "only observes" } as const;

/** A guard's verdict as a line. */
export const verdictText = ({ guard, says, reason }: Verdict): string =>
  `${guard} ${says === "allow" ? verbs.allow : warning(verbs[says])}: ${reason}`;

/** The verdicts that block an act, refusals first. */
export const blocking = (verdicts: readonly Verdict[]): Verdict[] =>
  verdicts.filter(({ says }) => says !== "allow").toSorted((a, b) => Number(b.says === "refuse") - Number(a.says === "refuse"));

/** A line for each guard that blocks, and one for those that allow; with `all`, one for each of them too. */
export function guardLines(verdicts: readonly Verdict[], all = false): string[] {
  const [against, allowing] = [blocking(verdicts).map(verdictText), verdicts.filter(({ says }) => says === "allow")];
  if (all || allowing.length === 0) return [...against, ...allowing.map(verdictText)];
  return against.length === 0
    ? [`No guard blocks (${allowing.length} asked)`]
    : [...against, `no other guard blocks (${allowing.length} asked)`];
}

/** The trust level in force, and why it is lower than the one that was set, if so. */
export const trustLine = ({ trust, trustInForce, trustWhy }: Trusted): string =>
  trust === trustInForce ? trust : `${trustInForce}: ${trust} is set, but ${trustWhy}`;

/** What a run sets on a machine and must remove. */
const marks: Readonly<Record<Obligation["kind"], string>> = {
  cordon: "the cordon",
  "out-of-service-taint": "the out-of-service taint",
  "boot-override": "the boot override",
  arm: "the permission to boot from the network",
  "half-installed": "the half-installed system",
  "pending-upgrade": "the pending upgrade",
  "no-mains": "the outlets that are off",
  "no-gpu-pods": "the block of GPU pods",
};

/** What removing a cordon has found. Only somebody else's cordon is news. */
const cordons: ReadonlyMap<unknown, string> = new Map([
  ["ours", ""],
  ["theirs", "somebody else's cordon stays"],
]);

/** Returns a function that gives the lines of a run's entries, in their order. A time has its date if that is not the one before. */
export function createJournalLines(
  now: number,
  { all, cause }: { all?: boolean | undefined; cause?: RunCause | undefined },
): (entry: Entry) => Line[] {
  let before = now;
  const indent = 10;
  return (entry) => {
    const [time = "", day] = timeText(entry.at, before).split(" ").toReversed();
    before = entry.at;
    const head = `${paint("dim", time)}  ${entryText(entry, cause?.text)}`;
    const result =
      entry.is === "done" ? ((entry.step.endsWith("cordon") ? cordons.get(entry.result) : undefined) ?? entry.result) : undefined;
    const verdicts = entry.is === "judged" || (all && entry.is === "intent") ? entry.verdicts : [];
    return [
      ...(day === undefined ? [] : [paint("dim", day)]),
      ...withValue(head, result, { all, indent }),
      ...(all ? guardLines(verdicts, true) : blocking(verdicts).map(verdictText)).map((line) => `${" ".repeat(indent)}${line}`),
    ];
  };
}

function entryText(entry: Entry, cause: string | undefined): string {
  switch (entry.is) {
    case "started":
      return `started: ${entry.function} for ${entry.key}, ${cause ?? `on the event ${entry.event.type}`}`;
    case "interrupted":
      return `${warning("interrupted")}: ${entry.reason}`;
    case "restarted":
      return `begins anew, with revision ${entry.revision}`;
    case "fenced":
      return `taken over from ${entry.victim}`;
    case "released":
      return "released: its worker stops, and another continues it";
    case "inherited":
      return `takes over from run ${entry.from.slice(0, 12)}: ${entry.obligations.map(({ kind }) => marks[kind] ?? kind).join(", ") || "nothing"}`;
    case "done":
      if (entry.timedOut) return `${bad("timed out")}  ${entry.step}`;
      return `${good("done")}  ${entry.step}`;
    case "failed":
      if (entry.refused !== undefined) return `${bad("refused")}  ${entry.step}: ${entry.error}`;
      return `${bad("failed")}  ${entry.step} (attempt ${entry.attempt}): ${entry.error}`;
    case "waiting": {
      const limit = (entry.until ?? 0) - entry.at;
      return `waits  ${stepText(entry.step, entry.reason)}${limit < 1000 ? "" : `, at most ${humanDuration(limit)}`}`;
    }
    case "obliged":
      return `to clean up later: ${marks[entry.obligation.kind] ?? entry.obligation.kind} (by hand: ${entry.obligation.undo})`;
    case "cleared":
      return `cleaned up: ${marks[entry.kind] ?? entry.kind}`;
    case "intent":
      return `${paint("bold", "acts")}  ${entry.step}: ${entry.verb} ${entry.machine} (before: ${entry.before})`;
    case "resumed":
      return `resumed; checks whether this happened: ${entry.step}`;
    case "outcome":
      return `${entry.result === "cannot-tell" ? warning(entry.result) : good(entry.result)}  ${stepText(entry.step, entry.seen)}`;
    case "judged":
      return `guards  ${entry.step}${blocking(entry.verdicts).length === 0 ? ": no guard blocks" : ":"}`;
    case "asked":
      return `${warning("asks")}  ${stepText(entry.step, entry.ask)}`;
    case "decided":
      return `${entry.approved ? good("approved") : bad("refused")} by ${speaker(entry)}${entry.note === undefined ? "" : `: ${entry.note}`}`;
    case "parked":
      return `${warning("parked")}  ${stepText(entry.step, entry.reason)}`;
    case "word":
      return `${speaker(entry)} says of ${entry.step}: ${entry.word}`;
    case "finished":
      return `${entry.status === "ok" ? good("finished ok") : bad(`finished ${entry.status}`)}${[entry.result, entry.reason].map((text) => (text ? `: ${text}` : "")).join("")}`;
  }
}

/** Who answered, and through which entry point. */
const speaker = ({ who, door }: { readonly who: string; readonly door?: string }): string =>
  door === undefined ? who : `${who} over ${door}`;

const decideLines = (run: string): string[] => [`Decide with: lightsout approve ${run}`, `To say no: lightsout approve ${run} --refuse`];

/** What a person can do next about a run that waits for them. */
export function nextLines(run: string, waiting: Extract<Entry, { is: "asked" | "parked" }>): string[] {
  if (waiting.is === "asked") {
    return [`It asks ${waiting.from}: ${waiting.ask}`, ...decideLines(run)];
  }
  return [
    `It has stopped at "${waiting.step}": ${waiting.reason}`,
    ...waiting.undo.map((command) => `  To undo it by hand: ${command}`),
    `Look at the machine, then report what happened: lightsout resume ${run} happened|did-not-happen|abandon`,
  ];
}

/** A run in one line, without its reason. */
export const summaryLine = ({ function: name, key, run, status, step }: RunSummary): string =>
  `${run}  ${name} for ${key}: ${status}${step === undefined ? "" : ` at "${step}"`}`;

/** What a run does or how it ended. A server of an earlier release tells no story. */
export const saysOf = ({ says, summary }: Partial<RunStory> & { readonly summary: RunSummary }): string =>
  says ?? `${summary.function} for ${summary.key}: ${summary.reason}`;
