// Builds the requests of `step.invoke` and its shorthands, and finds the function that handles each. Used by both runs and plans.
import { z } from "zod";
import type { EventDefinition, StoredCloudEvent } from "../../catalogue/define-event.ts";
import { machineRebootRequested, powerCycle, powerOffRequested, powerOnRequested } from "../../catalogue/power.ts";
import { wakeRequested } from "../../catalogue/scale.ts";
import { builtinEvents, builtinTypeOf } from "../../catalogue/shadowing.ts";
import type { FunctionSpec } from "../../runs/function.ts";
import { type Duration, isDuration } from "../../util/duration.ts";
import { TerminalError } from "../../util/errors.ts";
import { isObject } from "../../util/json.ts";
import { listed } from "../../util/text/words.ts";
import type { FunctionStep, InvokeOptions, InvokeResult } from "../function-step.ts";
import { parseArguments } from "./step-arguments.ts";

type Shorthand = "restart" | "powerOff" | "powerOn" | "wake";

/** The steps that start a child run. */
export type ChildSteps = Pick<FunctionStep, "invoke" | Shorthand>;

/** One call of such a step. */
export interface ChildRequest {
  readonly method: keyof ChildSteps;
  /** Such as `restart of gpu-01`. */
  readonly what: string;
  readonly event: EventDefinition;
  readonly data: unknown;
  readonly machine: string | undefined;
  readonly function: string | undefined;
  readonly within: Duration | undefined;
  readonly isRestart: boolean;
  /** Whether the request counts as coming from the operator who started the calling run, if an operator started it. */
  readonly isOrder: boolean;
}

const powerNouns: ReadonlyMap<EventDefinition, string> = new Map<EventDefinition, string>([
  [powerCycle, "restart"],
  [machineRebootRequested, "restart"],
  [powerOffRequested, "power-off"],
  [powerOnRequested, "power-on"],
  [wakeRequested, "wake"],
]);

/** Whether one of the shorthands sends events of this type. */
export const isPowerRequest = (type: string): boolean => powerNouns.keys().some((event) => event.type === type);

/** The machine that an event's data names, if any. */
export const machineIn = (data: unknown): string | undefined =>
  isObject(data) && typeof data.machine === "string" ? data.machine : undefined;

/** Adds the default reason to the data of a built-in event. A function's restart never powers on a machine that is off. */
function completeData(event: EventDefinition, data: unknown, caller: FunctionSpec): unknown {
  const takesReason = builtinEvents.includes(event) && event.schema instanceof z.ZodObject && "reason" in event.schema.shape;
  if (!takesReason || !isObject(data)) return data;
  return { ...data, reason: data.reason ?? `requested by the function ${caller.id}`, ...(event === powerCycle && { onlyIfOn: true }) };
}

/** The rules follow the event and not the step, so that `step.invoke` cannot bypass those of a shorthand. */
function requestOf(event: EventDefinition, data: unknown, caller: FunctionSpec, options: InvokeOptions): Omit<ChildRequest, "method"> {
  const noun = powerNouns.get(event);
  const machine = machineIn(data);
  const forMachine = machine === undefined ? "" : ` for ${machine}`;
  return {
    what: noun ? `${noun} of ${machine}` : `${event.type.replace(/-requested$/, "")} run${forMachine}`,
    event,
    data: completeData(event, data, caller),
    machine,
    function: options.function,
    // Other work may have to wait for the end of quiet hours, which can last a weekend.
    within: options.within ?? (noun ? "4h" : undefined),
    isRestart: event === powerCycle || event === machineRebootRequested,
    // An external event never counts as an operator's request, whoever has sent it.
    isOrder: caller.on.origin === "operator",
  };
}

/** The functions that an event starts. Types are compared, because a site may define its event again in another file. */
export const handlersOf = (event: EventDefinition, specs: readonly FunctionSpec[]): FunctionSpec[] =>
  specs.filter(({ on }) => builtinTypeOf(on) === builtinTypeOf(event));

/** Whether a function on a built-in event does the event's work. Any other function on that event is a hook. */
export const isRunbookOrReplacement = ({ hasBackstop, own, replaces }: FunctionSpec): boolean =>
  hasBackstop === true || own === "replacement" || replaces === true;

/** Returns the function whose run the caller waits for, or throws why there is none. */
export function targetOf(request: ChildRequest, specs: readonly FunctionSpec[], caller: FunctionSpec): FunctionSpec {
  const { event, function: wanted, method, what } = request;
  const impossible = (why: string, hint: string): Error => new TerminalError(`The ${what} is not possible, because ${why}`, { hint });
  const handlers = handlersOf(event, specs).filter(({ id }) => id !== caller.id && id === (wanted ?? id));
  const unhandled = `no other function ${wanted === undefined ? "" : `with the id ${wanted} `}handles ${event.type}`;
  if (!builtinEvents.includes(event)) {
    const [only, second] = handlers;
    if (!only) throw impossible(unhandled, "Add that function to your functions folder. In a test, list it in the option others");
    if (!second) return only;
    const ids = listed(handlers.map(({ id }) => id));
    throw impossible(`${ids} handle ${event.type}`, `Choose the function to wait for, with the option { function: "${only.id}" }`);
  }
  // Such events claim facts that only Lightsout has checked, for example that a configuration was approved.
  if (event.origin === "internal")
    throw impossible(
      `only Lightsout sends ${event.type}`,
      "Invoke a request from docs/reference/events.md, such as configRolloutRequested",
    );
  const runbook = handlers.find(isRunbookOrReplacement) ?? handlers.find(({ acts }) => method !== "invoke" && acts.length > 0);
  if (runbook) return runbook;
  const fix = powerNouns.has(event) ? "Rename your function that replaces the built-in one" : "Use step.emit if the event has no runbook";
  throw impossible(unhandled, `${fix}. In a test, declare apiVersion: 2 in the function`);
}

const maxDepth = 8;

/** Calls of `step.invoke` are nested too deeply. Each caller in the chain gets an error of its own, so the cause is stated once. */
export class NestingError extends TerminalError {
  constructor(what: string) {
    super(`The ${what} cannot finish, because calls of step.invoke are nested ${maxDepth} deep`, {
      hint: "Check whether your functions invoke each other in a circle",
    });
  }
}

/** The `lsinvoked` of a request's event, given the event of the calling run. Throws if functions invoke each other without end. */
export function depthOf({ method, what }: ChildRequest, { lsinvoked = 0 }: StoredCloudEvent): Pick<StoredCloudEvent, "lsinvoked"> {
  if (method !== "invoke") return {};
  if (lsinvoked < maxDepth) return { lsinvoked: lsinvoked + 1 };
  throw new NestingError(what);
}

const duration = z.custom<Duration>((value) => typeof value === "string" && isDuration(value), "use a duration such as 30m");
const common = z.strictObject({ machine: z.string().min(1), reason: z.string().optional(), within: duration.optional() });

/** Each schema returns the event that its step sends, `within`, and the fields of the event. */
const shorthands: Readonly<Record<Shorthand, z.ZodType<z.output<typeof common> & { readonly event: EventDefinition }>>> = {
  restart: common
    .extend({ how: z.enum(["power-cycle", "reboot"]).optional() })
    .transform(({ how, ...rest }) => ({ ...rest, event: how === "reboot" ? machineRebootRequested : powerCycle })),
  powerOff: common.extend({ hard: z.boolean().default(false) }).transform((given) => ({ ...given, event: powerOffRequested })),
  powerOn: common.transform((given) => ({ ...given, event: powerOnRequested })),
  wake: common.extend({ for: duration.optional() }).transform((given) => ({ ...given, event: wakeRequested })),
};

const invokeArguments = z.strictObject({
  event: z.custom<EventDefinition>((value) => isObject(value) && "schema" in value, "pass an imported event, such as upgradeRequested"),
  within: duration.optional(),
  function: z.string().optional(),
});

/** Creates the steps. Each validates its arguments, and passes the request to `carryOut`. */
export function requestSteps(caller: FunctionSpec, carryOut: (name: string, request: ChildRequest) => Promise<InvokeResult>): ChildSteps {
  const shorthand = (method: Shorthand) => async (name: string, machine: string, options?: object) => {
    const call = `step.${method}(name, machine, options)`;
    const { event, within, ...data } = parseArguments(call, shorthands[method], { ...options, machine });
    const { run } = await carryOut(name, { method, ...requestOf(event, data, caller, { within }) });
    return { run };
  };
  return {
    async invoke(name, event, data, options) {
      const parsed = parseArguments("step.invoke(name, event, data, options)", invokeArguments, { ...options, event });
      return await carryOut(name, { method: "invoke", ...requestOf(parsed.event, data, caller, parsed) });
    },
    restart: shorthand("restart"),
    powerOff: shorthand("powerOff"),
    powerOn: shorthand("powerOn"),
    wake: shorthand("wake"),
  };
}
