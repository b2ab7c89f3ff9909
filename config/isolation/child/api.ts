// What the child does for the server: it imports the site's files, describes their functions, and calls their code.
import { builtinEvents, type EventDefinition, type FunctionSpec, LightsoutError, present, type StoredCloudEvent } from "#events";
import { parseEvent, upcast } from "#events/bus/bus.ts";
import { definedEvents } from "#events/catalogue/define-event.ts";
import { shadowsBuiltin } from "#events/catalogue/shadowing.ts";
import { guessedOldResult } from "#functions/shared/define/compat/old-result.ts";
import { titleTableOf } from "#functions/shared/define/define.ts";
import { createFunctionLoader } from "../function-files.ts";
import type { Callback, ChildApi, FunctionDescription } from "../protocol.ts";
import type { Owner, Owners } from "./owners.ts";
import { minOpenCalls, runEntry } from "./run.ts";
import { describeEvent, describeOwnEvent, ownEvents } from "./specials.ts";

function describe(spec: FunctionSpec, defined: readonly EventDefinition[]): FunctionDescription {
  const { cancelOn, handler: _, on, overtakenBy, question, titles, ...options } = spec;
  const callbacks = { question, notes: spec.notes?.read, finish: spec.ifInterrupted?.finish };
  // A trigger's definition counts, whatever else has its name.
  if (!builtinEvents.includes(on)) ownEvents.set(on.type, on);
  const description = {
    options,
    on: describeEvent(on),
    ...present({ cancelOn: cancelOn && describeEvent(cancelOn), overtakenBy: overtakenBy && describeEvent(overtakenBy) }),
    ...present({ titles: titles && titleTableOf(titles), guessedFrom: guessedOldResult(spec) }),
    callbacks: Object.keys(present(callbacks)) as Callback[],
    // Only a trigger takes a built-in name over.
    events: defined.filter((event) => event.type !== on.type && !shadowsBuiltin(event)).map(describeOwnEvent),
  };
  return JSON.parse(JSON.stringify(description)) as FunctionDescription;
}

/** The event with its data as the definition's present schema returns it. */
function presentEvent(definition: EventDefinition, event: StoredCloudEvent): StoredCloudEvent {
  if (builtinEvents.includes(definition)) return event;
  const converted = upcast(definition, event);
  if ("data" in converted) return { ...event, ...converted };
  // The data was valid when it was accepted, and a run that has begun must be able to go on.
  if (event.lsversion === definition.version) return event;
  throw new LightsoutError("LO_EVENT_INVALID", converted.unusable);
}

export function createChildApi(folder: string, owners: Owners): ChildApi {
  const loadFile = createFunctionLoader(folder);
  const specs = new Map<string, FunctionSpec>();
  const fileOwners = new Map<string, Owner>();
  const asFile = <Value>(file: string, work: () => Value): Value => {
    const owner = fileOwners.get(file) ?? { file, calls: { open: 0, max: minOpenCalls } };
    fileOwners.set(file, owner);
    return owners.within(owner, work);
  };
  const find = <Value>(known: ReadonlyMap<string, Value>, name: string): Value => {
    const found = known.get(name);
    if (found) return found;
    throw new LightsoutError("LO_FUNCTION_UNAVAILABLE", `${name} is not loaded yet`, { hint: "Try again in a minute" });
  };

  return {
    async load(file) {
      const defined: EventDefinition[] = [];
      const collect = (definition: unknown): void => void defined.push(definition as EventDefinition);
      definedEvents.subscribe(collect);
      try {
        const spec = await asFile(file, () => loadFile(file));
        specs.set(file, spec);
        return describe(spec, defined);
      } finally {
        definedEvents.unsubscribe(collect);
      }
    },
    run(request) {
      const { handler, ifInterrupted, on } = find(specs, request.file);
      const entry = async (context: { event: StoredCloudEvent }): Promise<unknown> => {
        const given = { ...context, event: presentEvent(on, context.event) } as never;
        if (request.entry !== "handler") return ifInterrupted?.finish?.(given);
        const summary = await handler(given);
        return typeof summary === "string" ? summary : undefined;
      };
      return runEntry(request, entry, owners);
    },
    question: async (file, machine) => asFile(file, () => find(specs, file).question?.(machine)),
    notes: async (file, machine, ports, signal) => asFile(file, () => find(specs, file).notes?.read(machine, ports as never, signal)),
    parse: (file, type, data) => asFile(file, () => parseEvent(find(ownEvents, type), data)),
    upcast: async (file, event) => asFile(file, () => upcast(find(ownEvents, event.type), event)),
  };
}
