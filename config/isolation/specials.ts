// The server's side of the values whose identity matters: event definitions and permits.
import { admit, builtinEvents, type EventDefinition, type Permit } from "#events";
import { isPermit } from "#events/runs/permit.ts";
import type { EventDescription } from "./protocol.ts";
import type { SpecialValues } from "./values.ts";

/** A permit as it crosses the bridge. */
export interface SharedPermit extends Permit {
  /** Admits the original, so that the permit is used once whichever process uses it. */
  admit(): void;
}

const builtinByType = new Map(builtinEvents.map((definition) => [definition.type, definition]));

export const builtinEventNamed = (type: string): EventDefinition | undefined => builtinByType.get(type);

export const isEventDefinition = (value: object): value is EventDefinition =>
  "type" in value && "schema" in value && "key" in value && "upcasters" in value;

/** @param eventOf finds or creates the server's definition of an event that the child names */
export function serverSpecials(eventOf: (description: EventDescription) => EventDefinition): SpecialValues {
  const originals = new WeakMap<object, Permit>();
  return {
    encode(value) {
      if (isEventDefinition(value) && builtinByType.get(value.type) === value) return ["event", value.type];
      if (!isPermit(value)) return undefined;
      const shared: SharedPermit = { ...value, admit: () => admit(value, value.machine, value.verb) };
      originals.set(shared, value);
      return ["permit", shared];
    },
    decode: (kind, content) => (kind === "permit" ? originals.get(content as object) : eventOf(content as EventDescription)),
  };
}
