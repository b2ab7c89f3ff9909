// The functions and events that the server has in place of the site's. Whatever is site code in them calls a child.
import { z } from "zod";
import {
  defineMachineEvent,
  defineSchedule,
  type EventDefinition,
  explain,
  type FunctionSpec,
  type HandlerContext,
  type Json,
  LightsoutError,
  present,
  RefusedError,
  type RemoteEvent,
  RunLostError,
  systemClock,
  withinOr,
} from "#events";
import { unstorableEvent, whyTooDeep } from "#events/bus/event-limits.ts";
import { withFrame } from "#events/runtime/run/faults.ts";
import { supervisedRunOf } from "#events/runtime/run/supervised.ts";
import { noteGuess } from "#functions/shared/define/compat/old-result.ts";
import { titlesFrom } from "#functions/shared/define/define.ts";
import type { Faults } from "./faults.ts";
import type { Group } from "./group.ts";
import type { ChildApi, EventDescription, FunctionDescription, OwnEventDescription, RunRequest } from "./protocol.ts";
import { builtinEventNamed } from "./specials.ts";

export interface CodeAccess {
  readonly faults: Faults;
  groupOf(file: string): Group;
  machineCount(): number;
}

/** How long an event waits for its schema. That covers code that is busy until its limit, and the restart of its process. */
const schemaWithinMs = 40_000;

const disabledError = (reason: string): RefusedError => new RefusedError(`the function is disabled, because ${reason}`);

/** Calls site code outside a run's steps. */
async function callFile<Answer>({ faults, groupOf }: CodeAccess, file: string, call: (api: ChildApi) => Promise<Answer>): Promise<Answer> {
  const disabled = await faults.whyDisabled(file);
  if (disabled !== undefined) throw disabledError(disabled);
  return call((await groupOf(file).open(file)).api);
}

/** @param files those that have defined or imported the event. Any of them can answer */
function remoteEvent(access: CodeAccess, type: string, files: ReadonlySet<string>): RemoteEvent {
  async function ask<Answer>(call: (api: ChildApi, file: string) => Promise<Answer>): Promise<Answer> {
    const isUsable = (file: string): boolean => !["disabled", "not-loaded"].includes(access.faults.of(file)?.is ?? "");
    const file = files.values().find(isUsable) ?? files.values().next().value ?? "";
    const unavailable = (why: string): never => {
      throw new LightsoutError("LO_FUNCTION_UNAVAILABLE", `${type} cannot be checked against its schema in ${file}: ${why}`, {
        hint: "Send it again later. To see what is wrong with the function: lightsout attention",
      });
    };
    const asking = callFile(access, file, (api) => call(api, file)).catch((error: unknown) => {
      if (error instanceof LightsoutError && error.code === "LO_EVENT_INVALID") throw error;
      return unavailable(explain(error));
    });
    return (await withinOr(systemClock, schemaWithinMs, asking, undefined)) ?? unavailable("its process does not answer");
  }
  return {
    async parse(data) {
      const why = whyTooDeep(data);
      if (why) throw unstorableEvent(type, why);
      return ask((api, file) => api.parse(file, type, data));
    },
    upcast: (event) => ask((api, file) => api.upcast(file, event)),
  };
}

/** Documents the data, and tells whether it may be empty. References would point into another document, so a recursive schema is cut. */
function describingSchema(json: OwnEventDescription["jsonSchema"] = {}): z.ZodType {
  const { properties = {}, required = [] } = json as { properties?: object; required?: readonly string[] };
  const isRecursive = JSON.stringify(json).includes('"$ref"');
  const flat = { type: "object", properties: Object.fromEntries(Object.keys(properties).map((key) => [key, {}])), required };
  return z
    .unknown()
    .refine((data) => required.every((key) => key in Object(data)))
    .meta(isRecursive ? flat : json);
}

/** Returns a function that finds or creates the one stand-in of each event type. The first description of a type counts. */
export function createEventStandIns(access: CodeAccess): (description: EventDescription, file: string) => EventDefinition {
  const known = new Map<string, { readonly definition: EventDefinition; readonly files: Set<string> }>();
  const create = ({ jsonSchema, standard, ...members }: OwnEventDescription, files: ReadonlySet<string>): EventDefinition => {
    const { type } = members;
    // These need no child, so their events are accepted whatever happens to it.
    if (standard)
      return {
        ...(standard === "machine" ? defineMachineEvent(type) : defineSchedule(type, "")),
        schedule: undefined as never,
        ...members,
      };
    const key = (): never => {
      throw new TypeError(`the key of ${type} is site code`);
    };
    return { ...members, schema: describingSchema(jsonSchema), key, upcasters: {}, remote: remoteEvent(access, type, files) };
  };
  return (description, file) => {
    if ("builtin" in description) return builtinEventNamed(description.builtin) as EventDefinition;
    const files = known.get(description.type)?.files ?? new Set<string>();
    const definition = known.get(description.type)?.definition ?? create(description, files);
    known.set(description.type, { definition, files: files.add(file) });
    return definition;
  };
}

const inventoryIds = new WeakMap<object, number>();
let lastInventoryId = 0;

function inventoryIdOf({ inventory }: { readonly inventory?: object }): number {
  if (!inventory) return 0;
  if (!inventoryIds.has(inventory)) inventoryIds.set(inventory, ++lastInventoryId);
  return inventoryIds.get(inventory) ?? 0;
}

async function runInChild(access: CodeAccess, file: string, entry: RunRequest["entry"], context: HandlerContext): Promise<unknown> {
  const { run: id } = context.step.self;
  const run = supervisedRunOf(context.step);
  const group = access.groupOf(file);
  const blame = group.takeBlame(id);
  if (run && blame) return run.fail(blame);
  const disabled = await access.faults.whyDisabled(file);
  if (disabled !== undefined && !run?.hasChanged()) throw disabledError(disabled);

  const abandoned = new AbortController();
  const { promise: overdue, reject } = Promise.withResolvers<never>();
  const stopWatching = run?.onOverdue((end) => {
    reject(end);
    abandoned.abort(end);
  });
  let runs: Map<string, unknown> | undefined;
  try {
    const loaded = await Promise.race([group.open(file), overdue]);
    runs = run && loaded.runs.set(id, run);
    const missedPort = (name: string): void => void context.ports[name];
    const sizes = { inventoryId: inventoryIdOf(context.ports), machineCount: access.machineCount() };
    const ended = await Promise.race([
      loaded.api.run({ file, entry, run: id, context: () => context, missedPort, abandoned: abandoned.signal, ...sizes }),
      overdue,
    ]);
    if ("error" in ended) throw withFrame(ended.error, ended.at);
    return ended.value;
  } catch (error) {
    if (!run || !group.startFailure()) throw error;
    // The run is taken over, and then waits until its function is available.
    run.drop();
    throw new RunLostError(id);
  } finally {
    stopWatching?.();
    if (runs?.get(id) === run) runs?.delete(id);
  }
}

export function functionStandIn(
  access: CodeAccess,
  { callbacks, cancelOn, events, guessedFrom, on, options, overtakenBy, titles }: FunctionDescription,
  eventOf: (description: EventDescription) => EventDefinition,
): FunctionSpec {
  const { file = "", ifInterrupted, notes } = options;
  const handler: FunctionSpec["handler"] = (context) => runInChild(access, file, "handler", context) as Promise<string | undefined>;
  if (guessedFrom !== undefined) noteGuess(handler, guessedFrom);
  const finish: NonNullable<FunctionSpec["ifInterrupted"]>["finish"] = ({ acts, entries, event, machine, ports, step }) =>
    runInChild(access, file, "finish", { event, step, ports, machine, acts, entries } as HandlerContext) as Promise<never>;
  const read: NonNullable<FunctionSpec["notes"]>["read"] = (machine, ports, signal) =>
    callFile(access, file, (api) => api.notes(file, machine, ports, signal)) as Promise<Json>;
  // The runtime awaits it. Without an answer, the question has its default text.
  const question = (machine: string): never => callFile(access, file, (api) => api.question(file, machine)).catch(() => undefined) as never;
  return {
    ...options,
    handler,
    whyUnavailable: () => access.groupOf(file).startFailure()?.message,
    on: eventOf(on),
    cancelOn: cancelOn && eventOf(cancelOn),
    overtakenBy: overtakenBy && eventOf(overtakenBy),
    events: events.map(eventOf),
    ...present({ titles: titles && titlesFrom(titles) }),
    ...(callbacks.includes("question") && { question }),
    ...(callbacks.includes("notes") && notes && { notes: { ...notes, read } }),
    ...(callbacks.includes("finish") && ifInterrupted && { ifInterrupted: { ...ifInterrupted, finish } }),
  };
}
