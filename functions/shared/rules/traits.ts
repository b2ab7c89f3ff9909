// What guards, precedence and the interfaces need to know about a function. A built-in runbook declares it beside its handler.
import type { CheckOccasion } from "#adapters/checks/port.ts";
import type { FunctionSpec } from "#events";
import type { RunbookId } from "./descriptions.ts";
import type { Preview } from "./preview.ts";

/** Phrases for what a run does to its subject: while the run works, when it has succeeded, and when it had nothing to do. */
type Phrases = readonly [doing: string, done: string, notDone: string];

/** The phrases "is being …", "was …" and "was not …". */
export const passive = (done: string): Phrases => [`is being ${done}`, `was ${done}`, `was not ${done}`];

/** How runs are shown. Without these traits, they are shown by the id of their function. */
export interface DisplayTraits {
  /** The state of a machine's tile during a run. */
  readonly label?: string;
  readonly phrases?: Phrases;
  /** The subject of the phrases, if the run's key does not name it. */
  readonly subject?: string;
  /** The command that the dashboard offers to reverse a successful run. */
  readonly undo?: "wake" | "sleep" | "on" | "off";
  /** Which of the site's checks the approval preview lists. */
  readonly checks?: CheckOccasion;
  /** The steps that an approval request lists. Default: `generalPreview`, which derives them from the runbook's `acts`. */
  readonly preview?: Preview;
}

/** The traits of every runbook. */
interface RunbookTraits extends DisplayTraits {
  /** What the audit page calls a run, such as "a recovery". It follows "requested" or "ran". */
  readonly operation: string;
  /** The runbook needs neither a Node nor Talos. All other runbooks refuse a hypervisor. */
  readonly acceptsHypervisor?: true;
}

/** How a request is treated. These traits also apply to a site's function that listens to the same event. */
interface RequestTraits {
  /** `waits`: a run starts only outside quiet hours, unless it was requested with `--now`. */
  readonly quietHours: "waits" | "ignores";
  /** Whether a run may restart one of only two control planes after `--confirm`. The machine must return with its data. */
  readonly mayRestartOneOfTwo: boolean;
  /** What happens to a child run when its parent stops waiting. Choose `cancel` if nobody would expect the child to act days later. */
  readonly ifParentTimesOut: "cancel" | "continue";
  /** The runbook powers a machine on only to wake it before the actual work. */
  readonly wakesFirst?: boolean;
  /** The runbook power-cycles a machine whose reboot hangs. That counts as the one power cycle that is allowed per failure. */
  readonly cyclesIfRebootHangs?: boolean;
}

/** The traits of a runbook that acts, and therefore claims its machine. */
export interface ActingTraits extends RequestTraits, RunbookTraits {
  /** A run that works on the `machine` may at any time take the machine over from a run that only changes `cluster-records`. */
  readonly worksOn: "machine" | "cluster-records";
  /** The runbooks from which this runbook may take a machine over at any time. The conditional rules are in precedence.ts. */
  readonly takesOverFrom: readonly RunbookId[];
}

/** The traits of a runbook that does not act. */
export interface NonActingTraits extends RunbookTraits {
  /** Whether the runbook starts child runs and waits for them. An interrupted run then waits for its children before it ends. */
  readonly startsRuns: boolean;
}

/** The traits of any function. */
export interface Traits extends Omit<ActingTraits, "operation" | "worksOn">, Partial<NonActingTraits> {
  /** The runbook that the function is, or replaces. */
  readonly runbook?: RunbookId;
  readonly worksOn?: ActingTraits["worksOn"];
}

/** A function with its traits. They are not in `FunctionSpec`, because that type is public. */
export interface FunctionWithTraits extends FunctionSpec {
  readonly traits?: Traits;
}

/** The traits of a site's own function, and of a function that no longer exists. */
export const defaultTraits: Traits = { takesOverFrom: [], quietHours: "ignores", mayRestartOneOfTwo: false, ifParentTimesOut: "continue" };

export const traitsOf = (spec: Pick<FunctionWithTraits, "id" | "traits">): Traits => spec.traits ?? defaultTraits;

/** Whether the function is a built-in runbook. A runbook gets all ports, so its `uses` does not show what it does. */
export const isRunbook = (spec: FunctionWithTraits): boolean => !spec.own && traitsOf(spec).runbook !== undefined;

/** Looks up the traits of a stored run's function. */
export type TraitsById = (id: string) => Traits;

export function traitsById(functions: readonly FunctionSpec[]): TraitsById {
  // A site's replacement may behave differently, so the phrases of the built-in runbook could be untrue.
  const withoutPhrases = ({ phrases: _, ...traits }: Traits): Traits => traits;
  const known = new Map(functions.map((spec) => [spec.id, spec.own ? withoutPhrases(traitsOf(spec)) : traitsOf(spec)]));
  return (id) => known.get(id) ?? defaultTraits;
}

/** The `operation` of each runbook, by its id, and by the type of the request that people send for it, without `-requested`. */
export function operationsOf(runbooks: readonly FunctionSpec[]): Readonly<Record<string, string>> {
  const entries = runbooks.flatMap((spec) => {
    const { operation } = traitsOf(spec);
    const request = spec.on.origin === "internal" ? undefined : /^(.+)-requested$/.exec(spec.on.type)?.[1];
    return operation === undefined ? [] : [spec.id, request ?? spec.id].map((name) => [name, operation] as const);
  });
  return Object.fromEntries(entries);
}

/**
 * The traits of a site's function. A replacement of a runbook inherits all of that runbook's traits. Any other function on a built-in event
 * gets only the `RequestTraits`, and a function that shares only its id with a runbook gets none.
 */
export function inheritedTraits({ id, on }: FunctionSpec, runbooks: readonly FunctionSpec[]): Traits {
  const runbook = runbooks.find((one) => one.on === on);
  if (!runbook) return defaultTraits;
  if (runbook.id === id) return traitsOf(runbook);
  const { quietHours, mayRestartOneOfTwo, ifParentTimesOut, wakesFirst = false, cyclesIfRebootHangs = false } = traitsOf(runbook);
  const ofRequest: Required<RequestTraits> = { quietHours, mayRestartOneOfTwo, ifParentTimesOut, wakesFirst, cyclesIfRebootHangs };
  return { ...defaultTraits, ...ofRequest };
}
