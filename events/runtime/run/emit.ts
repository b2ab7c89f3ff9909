import { type EventAbout, validEvent } from "../../bus/bus.ts";
import { orderedBy, type Provenance } from "../../bus/chain.ts";
import { type EventDefinition, stableId } from "../../catalogue/define-event.ts";
import { builtinEvents } from "../../catalogue/shadowing.ts";
import { sourceOfRun } from "../../runs/journal.ts";
import { isAdded } from "../../runs/restarts.ts";
import type { RunContext } from "../context.ts";
import { emittedBy } from "../provenance.ts";
import { takeEffect } from "../take-effect.ts";
import { checkEmitted } from "./check-emitted.ts";
import { changedAt } from "./reason.ts";
import { retryStore } from "./waits.ts";

/** The error codes that are not retried: the event is invalid, or too large for the store. */
const finalForEvents = ["LO_EVENT_INVALID", "LO_STORE_TOO_BIG"];

/**
 * Publishes the event of a step. Repeating this after a crash starts no second run.
 *
 * @param how.provenance with `lsauto`, the event does not count as an operator's request, even if the run's own event does
 * @param how.takesEffect false leaves the desired power and the settings as they are
 */
export async function emitEvent(
  context: RunContext,
  step: string,
  event: EventDefinition,
  data: unknown,
  { provenance: added = {}, takesEffect = true }: { readonly provenance?: Provenance; readonly takesEffect?: boolean } = {},
): Promise<Pick<EventAbout, "id" | "source">> {
  const { name, position, runtime } = context;
  // An event that will be refused must not take effect.
  const { key, data: valid } = await validEvent(event, data);
  const id = stableId(name.run, step);
  const source = sourceOfRun(runtime.site, name.run);
  const { actor, provenance: inherited } = emittedBy(context);
  const changed = isAdded(context.spec) ? changedAt(context) : undefined;
  const { lsrole } = context.event;
  const provenance = {
    ...inherited,
    ...(lsrole && !builtinEvents.includes(event) && { lsrole }),
    ...added,
    ...(changed !== undefined && { lschanged: new Date(changed).toISOString() }),
  };
  const person = provenance.lsauto ? undefined : orderedBy(context.event);
  const wasSent = async (): Promise<boolean> =>
    (await retryStore(context, () => runtime.bus.since(event, key, position))).some((item) => item.event.id === id);
  // If the event was sent before a crash, its run may have ended since. Do not set the desired power state again, because no run would
  // confirm or revert it.
  if (event.intends && (await wasSent())) return { id, source };
  try {
    if (context.spec.own) await checkEmitted(context, event, { data: valid, key }, person);
  } catch (error) {
    // The event may have passed the check before a crash.
    if (await wasSent()) return { id, source };
    throw error;
  }
  if (takesEffect) {
    const by = person ?? source;
    await retryStore(context, () => takeEffect(runtime, event, key, data, { id, by, emitted: true, isAuto: provenance.lsauto }));
  }
  await retryStore(context, () => runtime.bus.publish(event, valid, { id, source, actor, provenance, key }), finalForEvents);
  return { id, source };
}
