import { acceptedTypes, unknownEvent, validEvent } from "../../bus/bus.ts";
import { type EventDefinition, type Incoming, type StoredCloudEvent, stableId } from "../../catalogue/define-event.ts";
import { nodeLost } from "../../catalogue/node.ts";
import { freezeReleased, holdReleased } from "../../catalogue/operator.ts";
import { builtinEvents, definitionOf, shadowsBuiltin } from "../../catalogue/shadowing.ts";
import type { FunctionSpec } from "../../runs/function.ts";
import { isFinished, journalSubject, readJournal, runIdOf } from "../../runs/journal.ts";
import { switchesPower, unresolvedIntent, waitsFor } from "../../runs/journal-queries.ts";
import { humanDuration } from "../../util/duration.ts";
import { LightsoutError } from "../../util/errors.ts";
import { personText } from "../../util/text/person-text.ts";
import { type BaseContext, machineOf } from "../context.ts";
import { checkSetting } from "../event-rules.ts";
import { givesWay, isUrgent } from "../run/claim.ts";
import { refuseHalfInstalled } from "../run/marks.ts";
import { revertUnstored } from "../run/orders.ts";
import { takeEffect } from "../take-effect.ts";

export interface Accepted {
  readonly id: string;
  readonly position: number;
  /** The runs that the event starts, or has started. */
  readonly runs: readonly string[];
  /** The event was accepted before, so nothing new starts. */
  readonly repeated: boolean;
  /** The reasons why an operator's request has to wait, with the commands that end the wait. Absent if the request does not wait. */
  readonly waits?: readonly string[];
}

/** Opens connections that a run on this machine will need. */
export type Prepare = (spec: FunctionSpec, machine: string) => void;

/**
 * Accepts an event, or throws the reason for refusing it (`LO_EVENT_UNKNOWN`, `LO_EVENT_FORBIDDEN`, `LO_EVENT_INVALID`, or what `check`
 * throws). Orders and settings in the event are written to the ledger and the settings before this resolves, ahead of every queue.
 */
export async function accept(
  runtime: BaseContext,
  incoming: Incoming,
  how: {
    readonly check: ((definition: EventDefinition, data: unknown) => void) | undefined;
    readonly prepare: Prepare | undefined;
    freshId(): string;
  },
): Promise<Accepted> {
  const definition = definitionOf(runtime.bus.known, incoming);
  if (!definition) throw unknownEvent(incoming.type, acceptedTypes(runtime.bus, incoming.origin));
  requireOrigin(runtime, definition, incoming);
  const { data: valid, key } = await validEvent(definition, incoming.data);
  how.check?.(definition, valid);
  checkSetting(runtime, definition, valid);
  const outside = incoming.origin === "external";
  if (outside) refuseReserved(incoming.type, valid);

  const { id = how.freshId(), source, ingress, cause, time } = incoming;
  const actor = outside ? undefined : incoming.actor;
  const specs = runtime.specs.filter((spec) => spec.on === definition);
  for (const spec of specs) if (machineOf(spec, key) !== undefined) how.prepare?.(spec, key);
  const runs = specs.map((spec) => runIdOf(runtime.site, spec.id, source, id));
  const begun = await Promise.all(
    specs.map((spec, index) => runtime.store.log.last("journal", journalSubject(spec.id, runs[index] ?? ""))),
  );
  const repeated = begun.some((record) => record !== undefined) || (await isKnown(runtime, definition, key, incoming));
  if (repeated) return { id, position: 0, runs, repeated };

  await refuseHalfInstalled(runtime, definition, key, valid);
  // If a sender repeats a release because it got no response, the release must not remove a hold or freeze that was set in the meantime.
  const release =
    incoming.id !== undefined && releases.includes(definition.type) && !shadowsBuiltin(definition) ? stableId(source, id) : undefined;
  const asOf = release && (await runtime.settings.releaseBegins(release, runtime.clock.now()));
  const data = asOf === undefined ? valid : { asOf, ...(valid as object) };
  await takeEffect(runtime, definition, key, data, { id, by: actor ?? source, isAuto: incoming.isProgram });
  const stored = await runtime.bus
    .publish(definition, valid, {
      id,
      source,
      actor,
      ingress,
      cause,
      time,
      key,
      provenance: {
        ...(incoming.role && definition.origin === "operator" && { lsrole: incoming.role }),
        ...(incoming.isProgram && { lsauto: true }),
        ...(incoming.since !== undefined && { lssince: new Date(incoming.since).toISOString() }),
      },
    })
    .catch(async (error: unknown) => {
      // The sender is told that the request failed, so its desired power state must not stay in the ledger. If the revert fails too,
      // `sweepOrders` does it later.
      if (definition.intends) await revertUnstored(runtime, key, id).catch(() => undefined);
      throw error;
    });
  if (release) await runtime.settings.releaseStored(release).catch(() => undefined);
  const waits = incoming.origin === "operator" ? await waitsOf(runtime, specs, stored.event).catch(() => []) : [];
  return { id, position: stored.position, runs, repeated: false, ...(waits.length > 0 ? { waits } : {}) };
}

const releases: readonly string[] = [holdReleased.type, freezeReleased.type];

/** Explains why the runs of a request will not start immediately: all actions are frozen, or another run holds the machine. */
async function waitsOf(runtime: BaseContext, specs: readonly FunctionSpec[], event: StoredCloudEvent): Promise<string[]> {
  const machine = event.subject;
  const acting = specs.filter((spec) => machineOf(spec, machine) !== undefined);
  if (acting.length === 0) return [];
  const [freeze, holder] = await Promise.all([runtime.settings.freeze(), runtime.claims.holder(machine)]);
  const waits = freeze ? [`all actions are frozen by ${personText(freeze.by)} (${freeze.reason}). To resume: lightsout unfreeze`] : [];
  const { entries } = holder ? await readJournal(runtime.store, holder.subject) : { entries: [] };
  if (!holder || entries.length === 0 || isFinished(entries)) return waits;
  const stays = acting.some(
    ({ id }) =>
      holder.run !== runIdOf(runtime.site, id, event.source, event.id) &&
      !givesWay(runtime, { function: id, event, entries: [] }, holder, entries),
  );
  const sent = unresolvedIntent(entries);
  if (stays)
    waits.push(`${machine} is busy with ${holder.function} (run ${holder.run}). To cancel that run: lightsout cancel ${holder.run}`);
  else if (sent && !waitsFor(entries) && !(isUrgent(event) && switchesPower(sent.verb)))
    waits.push(
      `${holder.function} (run ${holder.run}) has sent ${sent.verb}; waiting up to ${humanDuration(sent.settleMs)} for it to take effect`,
    );
  return waits;
}

/**
 * Whether an operator's event was accepted before. A release that arrives a second time must not remove what was set in the meantime. The
 * store detects repeated ids for minutes only, and an event may be repeated later than that.
 */
async function isKnown(
  { bus }: Pick<BaseContext, "bus">,
  definition: EventDefinition,
  key: string,
  { id, source }: Incoming,
): Promise<boolean> {
  // An event without a sender's id is always new.
  if (id === undefined || definition.origin !== "operator") return false;
  return (await bus.since(definition, key, 0)).some(({ event }) => event.id === id && event.source === source);
}

/** Refuses an event whose `origin` excludes its sender. A site can change the origin of its own events, so the error says how. */
function requireOrigin({ bus }: Pick<BaseContext, "bus">, definition: EventDefinition, incoming: Incoming): void {
  const { origin, type } = definition;
  if (origin === "external" || origin === incoming.origin) return;
  const [who, instead] = origin === "internal" ? ["Lightsout itself", ""] : ["an operator", `Send it as an operator: ${asOperator}. `];
  const isFixed = builtinEvents.includes(definition) || definition.command || definition.schedule;
  const more = isFixed
    ? `Accepted here: ${acceptedTypes(bus, incoming.origin).join(", ")}`
    : `Its origin is "${origin}". In defineEvent, origin: "operator" admits operators, and origin: "external" any connected program`;
  throw new LightsoutError("LO_EVENT_FORBIDDEN", `only ${who} may send ${type}`, { hint: instead + more });
}

/** How an operator sends an event, for the hints of errors. */
const asOperator = "with a token over HTTP (POST /v1/events), or with the lightsout command";

/**
 * Returns a field of `data` that an external event must not set. Such a field would claim that an operator confirmed the request, or that
 * Lightsout itself found the machine unresponsive.
 */
export function reservedField(type: string, data: unknown): string | undefined {
  const reserved = ["confirm", ...(type === nodeLost.type ? ["incident", "round", "openedAt"] : [])];
  return reserved.find((field) => (data as Record<string, unknown>)[field] !== undefined);
}

/** Throws `LO_EVENT_FORBIDDEN` if the data of an external event has a reserved field. */
export function refuseReserved(type: string, data: unknown): void {
  const field = reservedField(type, data);
  if (field === "confirm") {
    const hint = `Remove the field, or send the event as an operator: ${asOperator}`;
    throw new LightsoutError("LO_EVENT_FORBIDDEN", `only an operator may set confirm in ${type}`, { hint });
  }
  if (field)
    throw new LightsoutError("LO_EVENT_FORBIDDEN", `external programs may not set ${field} in ${type}`, { hint: "Remove the field" });
}
