import { type OutagePattern, outageCauseText } from "#adapters/operator/port.ts";
import { dayMs, lightsout, listed, type Problem, stableId } from "#events";
import { eventsOf } from "./rules/events.ts";
import { alternativesOf, type Pattern, patternDays } from "./rules/patterns.ts";

/** A shared cause is listed until it has not recurred for this long. */
const quietMs = 7 * dayMs;
/** If there are more repeat offenders than this, they are reported as a single problem. */
const maxSingle = 3;

/** A crash signature quotes the kernel log, and problems are sent to chat. So a summary never contains the signature. */
function summaryOf({ kind, machines, outages, subject }: Pattern): string {
  if (kind === "machine") return `${subject} had ${outages.length} unplanned outages in ${patternDays} days`;
  if (kind === "group") return `${listed(machines)} went down together ${eventsOf(outages).length} times in ${patternDays} days`;
  if (kind === "workload") return `${listed(machines)} went down while running ${subject}`;
  if (kind === "version") return `${listed(machines)} went down within a week of the upgrade to ${subject}`;
  return `${listed(machines)} crashed with the same signature`;
}

/** A pattern as the report shows it. */
export const patternRow = (pattern: Pattern): OutagePattern => ({
  kind: pattern.kind,
  subject: pattern.subject,
  machines: pattern.machines.slice(0, 50),
  outages: pattern.outages.length,
  summary: summaryOf(pattern),
});

function sharedProblem(pattern: Pattern): Problem {
  const { kind, machines, outages, subject } = pattern;
  const signatures = new Set(outages.map(({ evidence }) => evidence?.signature));
  const hasOneSignature = kind !== "signature" && signatures.size === 1 && !signatures.has(undefined);
  const others = [...alternativesOf(pattern), ...(hasOneSignature ? ["a crash signature"] : [])];
  const also = others.length > 0 ? `. They also share ${listed(others)}` : "";
  const why =
    kind === "group"
      ? "Simultaneous outages suggest a shared power strip, circuit or switch"
      : `${outages.length} unplanned outages on ${machines.length} machines share this ${kind}, which suggests a common cause`;
  return {
    kind: "shared-outages",
    // Two groups can have the same first machine, but not the same first outage.
    subject: `${kind}-${stableId(kind === "group" ? `${subject} ${outages[0]?.start}` : subject).slice(0, 8)}`,
    severity: "normal",
    machines,
    what: summaryOf(pattern),
    why: why + also,
    hands: "Compare the outages in the report, and fix their common cause",
    commands: [lightsout("report"), lightsout("why", outages.at(-1)?.machine)],
  };
}

function offenderProblem(pattern: Pattern): Problem {
  const { machines, outages, subject } = pattern;
  const causes = [...Map.groupBy(outages, outageCauseText)].map(([cause, { length }]) => `${cause} (${length})`);
  return {
    kind: "repeat-offender",
    subject,
    severity: "normal",
    machines,
    what: summaryOf(pattern),
    why: `Causes: ${listed(causes)}. It is woken last and is never a canary. Clear it after you have fixed the cause`,
    commands: [lightsout("report", undefined, "--machine", subject), lightsout("report clear", subject)],
  };
}

/** The problems of repeat offenders, and of causes that several machines share. */
export function problemsOfPatterns(patterns: readonly Pattern[], now: number): Problem[] {
  const offenders = patterns.filter(({ kind }) => kind === "machine");
  const shared = patterns
    .filter(({ kind, outages }) => kind !== "machine" && now - (outages.at(-1)?.start ?? 0) < quietMs)
    .map(sharedProblem);
  if (offenders.length <= maxSingle) return [...shared, ...offenders.map(offenderProblem)];
  const machines = offenders.map(({ subject }) => subject);
  const what = `${machines.length} machines had repeated unplanned outages in ${patternDays} days`;
  const why = `${listed(machines)} are woken last and are never canaries`;
  const hands = "Find the causes in the report, and fix them";
  return [...shared, { kind: "repeat-offender", severity: "normal", machines, what, why, hands, commands: [lightsout("report")] }];
}
