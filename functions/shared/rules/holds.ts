import type { NodeView } from "#adapters/cluster/port.ts";
import {
  type ActIntent,
  checksWhole,
  type Hold,
  isStandingOrder,
  type LedgerEntry,
  type NodeHold,
  personText,
  powerOnRequested,
  shellWord,
  standingOrderCode,
  switchesOn,
} from "#events";
import {
  isCorrection,
  isHardOrder,
  isOrderedRebuild,
  liftsTaint,
  recovers,
  removes,
  returnsLate,
  sleeps,
  wakes,
  wakesFirst,
} from "./acts.ts";
import { manualFencePrefix } from "./journals.ts";
import { type Answer, allow, refuse } from "./verdict.ts";

/** Describes a hold: who set it, what it covers, until when, and why. */
export const holdText = ({ by, extendedBy, name, reason, scope, until }: Hold): string => {
  const parts = [`${scope} ${name}`, until && `until ${until}`, extendedBy && `extended by ${personText(extendedBy)}`];
  return `held by ${personText(by)} (${parts.filter(Boolean).join(", ")}): ${reason}`;
};

/** An RFC 3339 timestamp. Text that `Date` would only guess at is not accepted: a hold must not end because of a guess. */
const moment = /^\d{4}-\d{2}-\d{2}T\d{2}:\d{2}(:\d{2}(\.\d+)?)?(Z|[+-]\d{2}:\d{2})$/;

/** Describes the hold on a Node at `now` (wall clock milliseconds) by its annotations. `undefined` if there is no hold or it has ended. */
export function annotationText(hold: NodeHold | undefined, now: number): string | undefined {
  if (hold === undefined) return undefined;
  const { reason, until } = hold;
  const text = `lightsout.dev/hold=${reason}`;
  if (until === undefined) return text;
  const end = moment.test(until) ? Date.parse(until) : Number.NaN;
  if (Number.isNaN(end)) return `${text}, with no expiry: lightsout.dev/hold-until=${until} is not a time such as 2026-01-31T18:00:00Z`;
  return end > now ? `${text} until ${until}` : undefined;
}

/** Describes the hold annotation on a Node that was just read; `undefined` if no annotation holds the machine. */
export function heldByNode(node: NodeView | undefined, now: number): string | undefined {
  const annotation = annotationText(node?.hold, now);
  return node && annotation && `Node ${node.name} is annotated ${annotation}`;
}

/**
 * Describes the hold annotation that was last seen on a machine's Node, for use while the cluster is unreachable; `undefined` if no
 * annotation holds the machine.
 */
export function heldAsLastSeen(machine: string, seen: NodeHold | undefined, now: number): string | undefined {
  const annotation = annotationText(seen, now);
  return (
    annotation &&
    `the cluster does not answer, and its Node was last seen with the annotation ${annotation}. If that no longer applies: lightsout release ${machine}`
  );
}

/** Whether a corrected configuration may end this quarantine: the machine has not booted, or has failed a check. */
export const isCorrectable = (quarantine: LedgerEntry["quarantine"]): boolean =>
  quarantine?.notBooted === true || quarantine?.failedCheck === true;

/** Whether the run may act despite the quarantine, because its request can end this quarantine, or only frees the pods. */
function passes(
  quarantine: NonNullable<LedgerEntry["quarantine"]>,
  { event, function: spec, step }: Pick<ActIntent, "function"> & Partial<Pick<ActIntent, "event" | "step">>,
): boolean {
  if (event === undefined) return false;
  if (returnsLate({ function: spec })) return (event.data as { recovery?: string }).recovery === quarantine.run;
  const fencesByHand = recovers({ function: spec }) && step?.startsWith(manualFencePrefix);
  if (fencesByHand || liftsTaint({ function: spec }) || isOrderedRebuild({ event, function: spec })) return quarantine.after !== "guard";
  if (isCorrection({ event }) || removes({ function: spec })) return isCorrectable(quarantine);
  return quarantine.notBooted ? isHardOrder({ event, function: spec }) : quarantine.failedCheck === true && checksWhole(event);
}

function refuseOverride({ by, why }: LedgerEntry, machine: string, aim: string): Answer {
  const order = aim === "on" ? `${personText(by)} requested power off (${why})` : `${personText(by)} was powering it on at the same time`;
  const instead = `To do it yourself: lightsout power ${shellWord(aim)} ${machine}`;
  return refuse(`${machine} was not powered ${aim}: ${order}, and a function cannot override that. ${instead}`, standingOrderCode);
}

/** Judges an action by the machine's ledger entry: whether the machine is quarantined or asleep, and its desired power state. */
export function judgeLedger(
  entry: LedgerEntry,
  intent: Pick<ActIntent, "function" | "machine" | "run" | "planned"> & Partial<Pick<ActIntent, "verb" | "event" | "step">>,
): Answer {
  const { by, why, quarantine } = entry;
  const { aim, on, own, recovery } = intent.function;
  const isFromFunction = !recovery && (own === "added" || intent.event?.lschain !== undefined);
  // A plan is judged before its event has changed the ledger, so use the state that the event asks for.
  const want = (intent.planned && !(intent.event?.lschain && isStandingOrder(entry)) ? on.intends : undefined) ?? entry.want;
  if (quarantine && quarantine.run !== intent.run && !passes(quarantine, intent)) {
    const { failedCheck, notBooted, reason, since } = quarantine;
    // `reason` ends with the failed run's own hint, so do not offer the same command twice.
    const offer = (aim: string, command: string) => (reason.includes(command) ? "" : `${aim}: ${command}. `);
    const cut = notBooted ? offer("To force a power cycle", `lightsout power cycle ${intent.machine} --hard`) : "";
    const check = failedCheck ? offer("To check it again", `lightsout check ${intent.machine}`) : "";
    return refuse(
      `quarantined since ${since}: ${reason}. ${cut}${check}When it is safe: lightsout release ${intent.machine}`,
      "quarantined",
    );
  }
  if (sleeps(intent) && !entry.asleep && (want === "off" || entry.before))
    return refuse(`${personText(by)} requested power ${want} (${why})`);
  if (sleeps(intent) || ((wakes(intent) || wakesFirst(intent)) && entry.asleep)) return allow("no operator has requested a power state");
  if (returnsLate(intent) && entry.asleep && quarantine) return allow("it finishes a wake that timed out");
  if (wakesFirst(intent) && intent.verb !== undefined && switchesOn(intent.verb) && want === "off")
    return refuse(`${personText(by)} requested power off (${why})`);
  if (entry.asleep && want === "off" && aim === "on") return refuse(`it is asleep. To wake it: lightsout wake ${intent.machine}`, "asleep");
  // If a run's event sets no desired power state, no later request can have superseded it. Only an unfinished command stops such a run.
  if (want === "on" && aim === "off" && own === "added" && !on.intends && !entry.before)
    return allow("no operator has requested that it stay on");
  if (want !== undefined && aim !== undefined && want !== aim) {
    if (isFromFunction && !entry.emitted && !entry.shed && (aim === "off" || on === powerOnRequested))
      return refuseOverride(entry, intent.machine, aim);
    return refuse(
      `${personText(by)} requested power ${want} (${why ?? "no reason given"}), so ${intent.function.id} may not power it ${aim}`,
    );
  }
  return allow(want === undefined ? "no desired power state is set" : `its desired power state is ${want}`);
}
