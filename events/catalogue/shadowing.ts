/**
 * A site's own event may have the name of a built-in one, because a later release may add any name. They stay two kinds of events. The name
 * alone means the site's, as it did before that release, and each stored event says in `lsowner` which of the two it is.
 */

import { LightsoutError } from "../util/errors.ts";
import type { CloudEvent, EventDefinition } from "./define-event.ts";
import * as catalogue from "./mod.ts";

/** All built-in events. Users' own functions may add more when the runtime is created. */
export const builtinEvents: readonly EventDefinition[] = Object.values(catalogue) as unknown as readonly EventDefinition[];

/** The type of a built-in event, such as `power-cycle`. */
export type BuiltinType = (typeof catalogue)[keyof typeof catalogue]["type"];

const builtinByType = new Map<string, Named>(builtinEvents.map((definition) => [definition.type, definition]));

/** The events that a function declares. */
interface Listener {
  readonly on: EventDefinition;
  readonly cancelOn?: EventDefinition | undefined;
  readonly overtakenBy?: EventDefinition | undefined;
  readonly events?: readonly EventDefinition[] | undefined;
}

type Named = Pick<EventDefinition, "type">;
type Owned = Pick<CloudEvent<unknown>, "type" | "lsowner">;

/** Whether this is a site's own event with the name of a built-in one. */
export const shadowsBuiltin = (definition: Named): boolean => (builtinByType.get(definition.type) ?? definition) !== definition;

/** What each name means. Throws `LO_EVENT_TWICE` if the site has two events of one name. */
export function byName(definitions: readonly EventDefinition[]): ReadonlyMap<string, EventDefinition> {
  const known = new Map<string, EventDefinition>();
  for (const definition of definitions) {
    const before = known.get(definition.type) ?? definition;
    if (before !== definition && shadowsBuiltin(before) === shadowsBuiltin(definition)) {
      throw new LightsoutError("LO_EVENT_TWICE", `event ${definition.type} is defined twice`, {
        hint: "Define it once, in a subfolder of your functions, and import it where it is needed",
      });
    }
    known.set(definition.type, shadowsBuiltin(before) ? before : definition);
  }
  return known;
}

/**
 * The built-in events, `more`, and the events of these functions. A type may be defined again for a wait; the definition of a trigger
 * counts. A chat command that starts no function is left out, because the menus would offer it.
 */
export function eventsOf(functions: readonly Listener[], more: readonly EventDefinition[] = []): EventDefinition[] {
  const all = new Set([...builtinEvents, ...more, ...functions.map(({ on }) => on)]);
  const types = new Set([...all].map(builtinTypeOf));
  for (const event of functions.flatMap(({ cancelOn, events = [], overtakenBy }) => [cancelOn ?? [], overtakenBy ?? [], events].flat())) {
    if (types.has(builtinTypeOf(event)) || event.command) continue;
    types.add(builtinTypeOf(event));
    all.add(event);
  }
  return [...all];
}

/** The definition that an event follows. `known` comes from `byName`. */
export function definitionOf(known: ReadonlyMap<string, EventDefinition>, { lsowner, type }: Owned): EventDefinition | undefined {
  if (lsowner === "lightsout") return builtinByType.get(type) as EventDefinition | undefined;
  const named = known.get(type);
  return lsowner === "site" && named && !shadowsBuiltin(named) ? undefined : named;
}

/** The `lsowner` of this definition's events; nothing if its name is unique. */
export function ownerOf(known: ReadonlyMap<string, EventDefinition>, definition: Named): Pick<Owned, "lsowner"> {
  if (shadowsBuiltin(definition)) return { lsowner: "site" };
  return shadowsBuiltin(known.get(definition.type) ?? definition) ? { lsowner: "lightsout" } : {};
}

/** Whether an event that the bus has read is one of this definition, and not only one of its name. */
export const isEventOf = (definition: Named, { lsowner, type }: Owned): boolean =>
  type === definition.type && (lsowner === "site") === shadowsBuiltin(definition);

/** Whether a definition is a built-in one that passes a test of its name. */
export const isBuiltinThat = (test: (type: string) => boolean, definition: Named): boolean =>
  test(definition.type) && !shadowsBuiltin(definition);

/**
 * The type to compare with those of built-in events. For a site's event of a built-in name, it equals none of them.
 *
 * @param of an event, the event in a run's summary, or a definition
 */
export function builtinTypeOf(of: Owned | EventDefinition): string {
  const isSites = "schema" in of ? shadowsBuiltin(of) : of.lsowner === "site";
  return isSites ? `site/${of.type}` : of.type;
}
