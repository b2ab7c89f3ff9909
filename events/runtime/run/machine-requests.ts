// Builds the requests that `step.restart`, `step.powerOff`, `step.powerOn` and `step.wake` send to a built-in runbook. Used by both runs
// and plans.
import { z } from "zod";
import type { EventDefinition } from "../../catalogue/define-event.ts";
import { machineRebootRequested, powerCycle, powerOffRequested, powerOnRequested } from "../../catalogue/power.ts";
import { wakeRequested } from "../../catalogue/scale.ts";
import type { FunctionSpec } from "../../runs/function.ts";
import type { Entry } from "../../runs/journal.ts";
import { type Duration, isDuration } from "../../util/duration.ts";
import { TerminalError } from "../../util/errors.ts";
import { isObject } from "../../util/json.ts";
import type { RuntimeContext } from "../context.ts";
import type { FunctionStep } from "../function-step.ts";
import { parseArguments } from "./step-arguments.ts";

/** One call of `step.restart`, `step.powerOff`, `step.powerOn` or `step.wake`. */
export interface MachineRequest {
  readonly method: keyof typeof nouns;
  /** Such as `restart of gpu-01`. */
  readonly what: string;
  readonly machine: string;
  readonly within: Duration;
  readonly runbook: FunctionSpec;
  readonly data: unknown;
  /** Whether the request counts as coming from the operator who started the calling run, if an operator started it. */
  readonly isOrder: boolean;
}

const nouns = { restart: "restart", powerOff: "power-off", powerOn: "power-on", wake: "wake" } as const;

const duration = z.custom<Duration>((value) => typeof value === "string" && isDuration(value), "use a duration such as 30m");
const common = z.strictObject({ machine: z.string().min(1), reason: z.string().optional(), within: duration.default("4h") });

/** The event that a step sends, and the fields that it adds to `machine` and `reason`. */
type Sends = { readonly event: Pick<EventDefinition, "type">; readonly fields?: object };

const schemas: Readonly<Record<MachineRequest["method"], z.ZodType<z.output<typeof common> & Sends>>> = {
  restart: common.extend({ how: z.enum(["power-cycle", "reboot"]).optional() }).transform(({ how, ...rest }) => ({
    ...rest,
    ...(how === "reboot" ? { event: machineRebootRequested } : { event: powerCycle, fields: { onlyIfOn: true } }),
  })),
  powerOff: common
    .extend({ hard: z.boolean().default(false) })
    .transform(({ hard, ...rest }) => ({ ...rest, event: powerOffRequested, fields: { hard } })),
  powerOn: common.transform((given) => ({ ...given, event: powerOnRequested })),
  wake: common
    .extend({ for: duration.optional() })
    .transform(({ for: lasts, ...rest }) => ({ ...rest, event: wakeRequested, fields: { ...(lasts && { for: lasts }) } })),
};

/** Creates the four steps. Each validates its arguments, and passes the request to `carryOut`. */
export function machineSteps(
  { specs }: Pick<RuntimeContext, "specs">,
  caller: FunctionSpec,
  carryOut: (name: string, request: MachineRequest) => Promise<{ readonly run: string }>,
): Pick<FunctionStep, MachineRequest["method"]> {
  const stepOf = (method: MachineRequest["method"]) => async (name: string, machine: string, options?: object) => {
    const parsed = parseArguments(`step.${method}(name, machine, options)`, schemas[method], { ...options, machine });
    const { event, fields, reason = `requested by the function ${caller.id}`, within } = parsed;
    const what = `${nouns[method]} of ${machine}`;
    const runbook = specs.find(({ acts, id, on }) => on === event && acts.length > 0 && id !== caller.id);
    if (!runbook) {
      throw new TerminalError(`The ${what} is not possible, because no other function handles ${event.type}`, {
        hint: "Rename your function that replaces the built-in one. In a test, declare apiVersion: 2 in the function",
      });
    }
    // An external event never counts as an operator's request, whoever has sent it, and a viewer may not request a change of power.
    const isOrder = caller.on.origin === "operator" && caller.on.command?.role !== "viewer";
    return carryOut(name, { method, what, machine, within, runbook, isOrder, data: { machine, reason, ...fields } });
  };
  return { restart: stepOf("restart"), powerOff: stepOf("powerOff"), powerOn: stepOf("powerOn"), wake: stepOf("wake") };
}

/** The child run that one of these steps has started. Releases up to 0.5.0 did not record `machine`. */
export type Child = { readonly run: string; readonly function: string; readonly machine?: string };

/** The suffix of the name of the step that records the child run. */
export const requestSuffix = ": request";

const isRequest = (entry: Entry): entry is Entry & { readonly is: "done"; readonly result: Child } =>
  entry.is === "done" && entry.step.endsWith(requestSuffix) && isObject(entry.result);

/** The children that a run has started. */
export const childrenIn = (entries: readonly Entry[]): Child[] => entries.filter(isRequest).map(({ result }) => result);

/** The steps with which a run has started a child, and their machines. */
export const requestsIn = (entries: readonly Entry[]): { readonly step: string; readonly machine: string | undefined }[] =>
  entries.filter(isRequest).map(({ result, step }) => ({ step: step.slice(0, -requestSuffix.length), machine: result.machine }));
