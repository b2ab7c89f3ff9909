// The parameters of every call that declares a function or an event, and of every step.
import type {
  Act,
  ActVerb,
  Approval,
  CommandOptions,
  DeclaringCall,
  defineEvent,
  FunctionStep,
  IfInterrupted,
  InvokeOptions,
  NotifyOptions,
  Obligation,
  PowerOffOptions,
  RequestOptions,
  RestartOptions,
  RunOptions,
  ScheduleOptions,
  WakeOptions,
} from "#events";
import {
  anything,
  callback,
  count,
  duration,
  event,
  flag,
  listOf,
  object,
  oneOf,
  optional,
  options,
  rate,
  recordOf,
  type Shape,
  type ShapesOf,
  type Signature,
  schema,
  text,
} from "./shapes.ts";

const optionsOf = <Options>(members: ShapesOf<Options>): Shape => options(members);
const choiceOf = <Choice extends string>(all: Readonly<Record<Choice, true>>): Shape => oneOf(...Object.keys(all));

// biome-ignore format: one verb to a line would fill a page
const verb = choiceOf<ActVerb>({
  "power-on": true, "power-off": true, "force-off": true, "mains-off": true, "mains-on": true, reset: true, "boot-once": true,
  "reset-controller": true, flash: true, "set-bios": true, cordon: true, "taint-out-of-service": true, "service-restart": true,
  "os-reboot": true, "os-shutdown": true, "os-reset": true, "apply-config": true, configure: true, bootstrap: true, upgrade: true,
  rollback: true, "etcd-remove-member": true, "delete-node": true, "approve-serving": true, "settle-node": true,
});

// biome-ignore format: like the verbs
const mark = choiceOf<Obligation["kind"]>({
  cordon: true, "out-of-service-taint": true, "boot-override": true, arm: true, "half-installed": true, "pending-upgrade": true,
  "no-mains": true, "no-gpu-pods": true,
});

const intent = oneOf("on", "off");

/** The shapes of the options of `defineFunction`. The compiler checks in `defineFunction` that no option is missing here. */
export const functionOptions = {
  id: text,
  // These two need no warning, because `defineFunction` throws if either has a wrong value.
  apiVersion: anything,
  revision: anything,
  replaces: optional(flag),
  ifInterrupted: optional(optionsOf<IfInterrupted>({ after: listOf(verb), finish: optional(callback) })),
  on: event,
  uses: optional(listOf(text)),
  acts: optional(listOf(verb)),
  certain: optional(listOf(verb)),
  aim: optional(intent),
  recovery: optional(flag),
  keeps: optional(listOf(mark)),
  skipIfRunning: optional(flag),
  cancelOn: optional(event),
  overtakenBy: optional(event),
  question: optional(callback),
  titles: optional(recordOf(text)),
  timeout: optional(duration),
  limit: optional(options({ perMachine: optional(listOf(rate)), fleet: optional(rate) })),
  notes: optional(options({ step: text, read: callback })),
} satisfies Record<string, Shape>;

export const eventSignatures: Readonly<Record<DeclaringCall["name"], Signature>> = {
  defineEvent: {
    type: text,
    options: optionsOf<Parameters<typeof defineEvent>[1]>({
      schema,
      key: callback,
      origin: optional(oneOf("external", "operator", "internal")),
      lane: optional(oneOf("op", "std")),
      version: optional(count),
      upcasters: optional(recordOf(callback)),
      intends: optional(intent),
      isOneTime: optional(flag),
    }),
  },
  defineMachineEvent: { type: text },
  defineSchedule: {
    type: text,
    cron: text,
    options: optional(optionsOf<ScheduleOptions>({ timezone: optional(text), catchUp: optional(duration) })),
  },
  defineCommand: {
    name: text,
    options: optionsOf<CommandOptions<unknown>>({ role: text, description: text, args: optional(recordOf(schema)) }),
  },
};

const actMembers: ShapesOf<Act> = {
  machine: text,
  verb,
  observe: callback,
  before: optional(callback),
  perform: callback,
  settle: duration,
  timeout: optional(duration),
  readTimeout: optional(duration),
  latency: optional(duration),
  every: optional(duration),
  undo: text,
  patient: optional(flag),
  giveUpAfter: optional(duration),
  within: optional(duration),
  mayFail: optional(flag),
  refusal: optional(callback),
  leaves: optional(object),
  leftNothing: optional(callback),
};

/** The steps that have a name and a result. */
export type NamedStep = Exclude<keyof FunctionStep, "self" | "left" | "approved" | "endsAs">;

/** The type of a step's third parameter. */
type OptionsOfStep<Name extends NamedStep> = NonNullable<Parameters<FunctionStep[Name]>[2]>;

const work = { attempts: optional(count), timeout: optional(duration), planned: anything };
const request: ShapesOf<RequestOptions> = { reason: optional(text), within: optional(duration) };
const machineStep = <Options>(members: ShapesOf<Options>): Signature => ({
  name: text,
  machine: text,
  options: optional(options(members)),
});

export const stepSignatures: Readonly<Record<NamedStep, Signature>> = {
  read: {
    name: text,
    work: callback,
    options: optional(
      optionsOf<OptionsOfStep<"read">>({ ...work, assumed: optional(flag), brief: optional(flag), says: optional(callback) }),
    ),
  },
  run: {
    name: text,
    work: callback,
    options: optional(
      optionsOf<RunOptions<unknown>>({
        ...work,
        leaves: optional(object),
        leftNothing: optional(callback),
        clears: optional(mark),
        guarded: optional(flag),
        reads: optional(flag),
      }),
    ),
  },
  act: { name: text, act: options(actMembers, true), options: optional(optionsOf<OptionsOfStep<"act">>({ attempts: optional(count) })) },
  until: {
    name: text,
    probe: callback,
    options: optionsOf<OptionsOfStep<"until">>({
      every: duration,
      within: duration,
      timeout: optional(duration),
      wakeOn: optional(event),
      countsOutages: optional(flag),
      expectsTimeout: optional(flag),
      paused: optional(flag),
      planned: anything,
    }),
  },
  sleep: { name: text, duration, options: optional(optionsOf<OptionsOfStep<"sleep">>({ since: optional(text), paused: optional(flag) })) },
  waitFor: { name: text, event, options: optionsOf<OptionsOfStep<"waitFor">>({ within: duration, where: optional(callback) }) },
  approve: {
    name: text,
    options: optionsOf<Approval>({
      ask: text,
      plan: anything,
      from: optional(text),
      within: duration,
      kinds: optional(listOf(oneOf("wipes", "fleet"))),
      doneWhenOvertaken: optional(flag),
      outlastsEvent: optional(flag),
      needless: optional(callback),
      needed: optional(flag),
    }),
  },
  emit: { name: text, event, data: anything },
  invoke: {
    name: text,
    event,
    data: anything,
    options: optional(optionsOf<InvokeOptions>({ within: optional(duration), function: optional(text) })),
  },
  restart: machineStep<RestartOptions>({ ...request, how: optional(oneOf("power-cycle", "reboot")) }),
  powerOff: machineStep<PowerOffOptions>({ ...request, hard: optional(flag) }),
  powerOn: machineStep<RequestOptions>(request),
  wake: machineStep<WakeOptions>({ ...request, for: optional(duration) }),
  notify: {
    name: text,
    text,
    options: optional(optionsOf<NotifyOptions>({ severity: optional(oneOf("news", "normal", "urgent")), to: optional(listOf(text)) })),
  },
};
