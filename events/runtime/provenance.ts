// Passes the requester and the cause of a run on to the events that the run emits.
import type { EventAbout } from "../bus/bus.ts";
import { extendChain, functionsIn, orderedBy } from "../bus/chain.ts";
import type { StoredCloudEvent } from "../catalogue/define-event.ts";
import { builtinEvents } from "../catalogue/shadowing.ts";
import type { FunctionSpec } from "../runs/function.ts";
import { type Entry, runIdOf, runOfSource } from "../runs/journal.ts";
import { elapsedSince } from "../util/uptime.ts";
import type { BaseContext, RunContext } from "./context.ts";

/** A run that has lasted this long resets the depth of its chain, so a periodic function never reaches the limit. */
const slowRunMs = 60_000;

const isViewerCommand = ({ on }: FunctionSpec): boolean => on.command?.role === "viewer";

/**
 * Returns the event as one function's run sees it. A function that a site has added acts for an operator only if the event is the site's
 * own, and only once in a chain. On a built-in event the function is a hook, because the operator asked for something else. A
 * command that viewers may use never acts for an operator.
 */
export function eventFor(spec: FunctionSpec, event: StoredCloudEvent): StoredCloudEvent {
  const isRepeat = spec.own !== undefined && functionsIn(event).includes(spec.id);
  const isUnordered = spec.own === "added" && (orderedBy(event) === undefined || builtinEvents.includes(spec.on));
  if (!isRepeat && !isUnordered && !(spec.own && isViewerCommand(spec))) return event;
  const { lsapproved: _, ...rest } = event;
  return { ...rest, lsauto: true };
}

/** Returns the provenance that an event about a run, such as `run-finished`, inherits from the run with this journal. */
export function consequenceOf(
  { clock, site }: Pick<BaseContext, "clock" | "site">,
  [started]: readonly Entry[],
): Pick<EventAbout, "provenance"> {
  if (started?.is !== "started") return {};
  const { event, function: id } = started;
  const lschain = extendChain(event, id, runIdOf(site, id, event.source, event.id));
  const lsdepth = elapsedSince(started, clock) >= slowRunMs ? 1 : (event.lsdepth ?? 0) + 1;
  return { provenance: { lschain, lsdepth } };
}

/**
 * Returns the actor and provenance that an event inherits from the run that emits it. The actor is kept, so that the rule that a second
 * person must approve also applies to all runs that follow.
 */
export function emittedBy({ event, journal: { entries }, runtime, spec }: RunContext): Pick<EventAbout, "actor" | "provenance"> {
  const { lsactor: actor, lsapproved } = event;
  // In a test, and in a run that 0.8.0 started, the event of a viewer's command is not marked.
  const lsauto = event.lsauto ?? isViewerCommand(spec);
  const isApproval = (entry: Entry): boolean =>
    entry.is === "decided" && entry.approved && runOfSource(runtime.site, entry.who) === undefined;
  // Only the plans of built-in functions are known to list every machine.
  const isApproved = lsauto && (lsapproved || (spec.own !== "added" && entries.some(isApproval)));
  const { provenance } = consequenceOf(runtime, entries);
  return { actor, provenance: { ...provenance, ...(lsauto && { lsauto }), ...(isApproved && { lsapproved: true }) } };
}
