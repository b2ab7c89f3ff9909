// The child's side of the values whose identity matters: event definitions and permits.
import { builtinEvents, type EventDefinition, type Permit, present } from "#events";
import { standardTriggerOf } from "#events/catalogue/triggers.ts";
import { mintPermit } from "#events/runs/permit.ts";
import { gateDeadlineMs, gateFreshMs } from "#events/runtime/run/perform.ts";
import { GateMissedError } from "#events/util/errors.ts";
import { jsonSchemaOf } from "#functions/operator/event-fields.ts";
import type { EventDescription, OwnEventDescription } from "../protocol.ts";
import { builtinEventNamed, isEventDefinition, type SharedPermit } from "../specials.ts";
import type { SpecialValues } from "../values.ts";

/** The site's definitions by type, for the server's questions about their data. */
export const ownEvents = new Map<string, EventDefinition>();

export function describeOwnEvent(definition: EventDefinition): OwnEventDescription {
  const { command, intends, lane, origin, schedule, type, version } = definition;
  const standard = standardTriggerOf(definition);
  if (!ownEvents.has(type)) ownEvents.set(type, definition);
  const shape = standard ? { standard } : { jsonSchema: jsonSchemaOf(definition) };
  return { type, version, origin, lane, intends, ...present({ schedule, command }), ...shape };
}

export const describeEvent = (definition: EventDefinition): EventDescription =>
  builtinEvents.includes(definition) ? { builtin: definition.type } : describeOwnEvent(definition);

/** Returns a function that says how much time has passed, by the clock on which it is more. */
function stopwatch(): () => number {
  const [mono, wall] = [performance.now(), Date.now()];
  return () => Math.max(performance.now() - mono, Date.now() - wall);
}

/** The gate's answer may wait in the pipe while other code runs, and an act may send from this process. So its age is checked again here. */
function freshGate({ gate, machine, verb }: SharedPermit): Permit["gate"] {
  let sinceFirstCall: (() => number) | undefined;
  let hasPassed = false;
  const pass = (): Promise<void> => {
    const sinceCall = stopwatch();
    sinceFirstCall ??= sinceCall;
    return gate().then(() => {
      if ((sinceFirstCall?.() ?? 0) > gateDeadlineMs) throw missed();
      if (sinceCall() > gateFreshMs) return pass();
      hasPassed = true;
      return undefined;
    });
  };
  const missed = (): Error => {
    const why = "not sent: the process of the site's functions was busy";
    // After an earlier request of the act, the effect is not known to be none.
    return hasPassed ? new Error(`${machine}: ${verb}: a further request was ${why}`) : new GateMissedError(machine, verb, why);
  };
  return () => {
    const passing = pass();
    // API version 1 does not await the gate.
    passing.catch(() => undefined);
    return passing;
  };
}

const sharedPermits = new WeakMap<object, SharedPermit>();

function copyPermit(shared: SharedPermit): Permit {
  const { admit, ...members } = shared;
  const permit = mintPermit({ ...members, gate: freshGate(shared) }, admit);
  sharedPermits.set(permit, shared);
  return permit;
}

export const childSpecials: SpecialValues = {
  encode(value) {
    if (sharedPermits.has(value)) return ["permit", sharedPermits.get(value)];
    return isEventDefinition(value) ? ["event", describeEvent(value)] : undefined;
  },
  decode: (kind, content) => (kind === "permit" ? copyPermit(content as SharedPermit) : builtinEventNamed(String(content))),
};
