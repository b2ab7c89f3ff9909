// The sentence with which `why` begins.

import { cordonedByUs, type NodeView } from "#adapters/cluster/port.ts";
import { causeText, type MachineStatus, nextText, type Why, type Words, wordFor } from "#adapters/operator/port.ts";
import {
  approvalCommand,
  builtinTypeOf,
  commandText,
  guardText,
  humanDuration,
  lightsout,
  nodeReturnedLate,
  personText,
  program,
  type RunSummary,
  wakeRequested,
} from "#events";
import type { MemberState } from "../shared/records/control-plane.ts";
import { waitsInVain } from "./losses.ts";
import { isFault } from "./readiness/classify.ts";
import { downSince } from "./silence.ts";

type WhyFacts = Omit<Why, "answer">;

export const silentMember = (member: MemberState | undefined): string | undefined =>
  member?.note && `It is not responding, nor is the Kubernetes API: ${member.note}`;

export function foreignCordon(node: NodeView | undefined, site: string): string | undefined {
  if (node?.ready !== "true" || !node.unschedulable || cordonedByUs(node, site) !== undefined) return undefined;
  return `Someone else has cordoned its Node, so it takes no new pods. To undo that: ${commandText(program("kubectl", "uncordon", node.name))}`;
}

/** @param silent describes the grace period, if the machine is in one */
export function answerTo(found: WhyFacts, status: MachineStatus, silent: string | undefined): string | undefined {
  // The run itself says more than the note that a run is working on the machine.
  const waiting = found.attention.find(({ kind, severity }) => kind !== "down" || severity !== "news");
  if (waiting) {
    // Leaves out `lightsout why`, which the reader has just typed.
    const steps = waiting.down && found.advice ? found.advice.map(({ text }) => text) : [waiting.hands ?? [], waiting.commands].flat();
    const asksToConfirm = waiting.down && found.advice?.some((step) => step.is === "manual" && step.code === "unplug");
    // Chat shows only this answer, so a request to confirm needs its command too.
    const [first, second] = steps.filter((step) => step !== commandText(lightsout("why", found.machine)));
    const next = asksToConfirm ? `${first}. To confirm: ${second}` : first;
    return `${waiting.what}${waiting.why === undefined ? "" : ` (${waiting.why})`}${silent === undefined ? "" : `. ${silent}`}${next === undefined ? "" : `. Next: ${next}`}`;
  }
  if (silent !== undefined) return silent;
  const [latest] = found.runs;
  if (latest && latest.summary.status !== "finished")
    return (waitsInVain(latest.summary, status.diagnosis) && sickness(status)) || workOf(latest.summary);
  if (found.frozen !== undefined) return `Everything is frozen: ${found.frozen}`;
  return wordFor(status, answers)?.(found) ?? sickness(status) ?? blockedRecovery(found);
}

const blockedRecovery = ({ incident, readiness }: WhyFacts): string | undefined =>
  readiness?.state === "blocked" && isFault(readiness) && incident?.state !== "open"
    ? `It cannot be recovered if it hangs: ${readiness.reason}`
    : undefined;

/** Describes an unhealthy machine. A machine that is merely unresponsive is described elsewhere. */
function sickness({ diagnosis, states }: MachineStatus): string | undefined {
  if (!diagnosis || (diagnosis.code === "silent" && states.includes("lost"))) return undefined;
  return `It is unhealthy: ${causeText(diagnosis)}. ${diagnosis.lasting ? `Next: ${nextText(diagnosis.next)}` : "This may be temporary"}`;
}

const asleep = ({ ledger, machine, timedWakes: [next] = [] }: WhyFacts): string =>
  `It is asleep (${personText(ledger.by)}: ${ledger.why}). ${next ? `It ${next}. ` : ""}To wake it now: lightsout wake ${machine}`;

const meantOff = ({ ledger: { by = "somebody", why = "no reason given", shed }, machine }: WhyFacts): string =>
  shed
    ? `It was shut down during a power failure (${why}). Lightsout starts it again when utility power is stable and the battery has recharged`
    : `It is meant to be off (${personText(by)}: ${why}). It stays off until you run: lightsout power on ${machine}`;

/** The states that explain why Lightsout leaves a machine as it is. */
const answers: Words<(found: WhyFacts) => string | undefined> = {
  quarantined: ({ ledger, machine }) => `It is quarantined: ${ledger.quarantine?.reason}. When it is safe: lightsout release ${machine}`,
  held: ({ holds }) => `It is on hold: ${holds.join("; ") || "its Node was last seen with the annotation lightsout.dev/hold"}`,
  lost: ({ incident, machine }) =>
    incident?.ended &&
    `It is not responding, and an operator stopped its recovery (${incident.ended.why}). To restart the recovery: lightsout release ${machine}`,
  asleep,
  "asleep-but-on": asleep,
  off: meantOff,
  "out-of-service": meantOff,
};

/**
 * A read-only run, such as a drift check, must not hide why the machine was restarted. The run for a machine's late return is notable,
 * because it makes the earlier failures obsolete.
 */
export const isNotable = ({ act, summary }: Why["runs"][number]): boolean =>
  act !== undefined || summary.outcome?.status !== "ok" || builtinTypeOf(summary.event) === nodeReturnedLate.type;

export const lastNotable = (runs: Why["runs"]): Why["runs"][number] | undefined => runs.find(isNotable) ?? runs[0];

export function lastNews(
  { downtimes, incident, left, machine, now, runs, trust }: WhyFacts,
  recovery: string | undefined,
  awake: string | undefined,
): string {
  const [latest] = runs;
  if (left.length > 0) return `An earlier run left cleanup pending: ${left.join("; ")}`;
  if (trust === "observe") return "Its trust is observe: Lightsout shows what it would do, but does nothing";
  // A run that ended before the machine stopped responding says nothing about this incident.
  if (incident?.state === "open" && (!latest || Date.parse(latest.summary.updatedAt) < incident.openedAt))
    return `It has not responded for ${humanDuration(Date.parse(now) - downSince(incident))}: ${incident.reason}`;
  const notable = lastNotable(runs);
  const news = recovery ?? resultOf(notable, machine);
  const waiting = downtimes?.find(({ ready }) => !ready);
  const afterNews = (text: string): string => `${news.replace(/\.$/, "")}. ${text}`;
  if (waiting) return afterNews(waiting.text);
  if (awake === undefined || incident?.state === "open") return news;
  // The result of a wake names the pods of that time, which may have ended since.
  const wasWoken = notable?.summary.outcome?.status === "ok" && builtinTypeOf(notable.summary.event) === wakeRequested.type;
  if (wasWoken && recovery === undefined) return `${machine} was woken (${notable.cause?.text}). ${awake}`;
  return notable || recovery !== undefined ? afterNews(awake) : awake;
}

function resultOf(notable: Why["runs"][number] | undefined, machine: string): string {
  if (!notable) return `Lightsout has no recorded activity for ${machine}`;
  const { cause, says } = notable;
  // The result of a repair already names the diagnosis that started it, so the cause is not repeated.
  const isSaid = cause?.is === "lightsout" && cause.reason !== undefined && says?.includes(cause.reason);
  return isSaid ? `${says}` : `${says} (${cause?.text})`;
}

/** What a run is doing now. A step's name says what the run looks for, not what it has found. */
function workOf({ function: name, guard, key, reason, run, status, step, title = step }: RunSummary): string {
  if (status === "asking")
    return `${name} needs approval: ${reason}${/[.?]$/.test(reason) ? "" : "."} Next: ${commandText(approvalCommand(run, step, key))}`;
  if (status === "parked") return `${name} is paused until you check the machine: ${reason}. Next: lightsout show ${run}`;
  if (guard !== undefined) return `${name} is waiting for ${guardText(guard, reason)}`;
  return `${name} is running${reason === title ? `, at the step "${title}"` : `: ${reason}`}`;
}
