// Which runs restart a machine without a person's order, and what they say if the restart was not needed.
import { functionsIn } from "../bus/chain.ts";
import { hourMs, minuteMs } from "../util/duration.ts";
import type { ActIntent, FunctionSpec } from "./function.ts";
import { reboots, switchesOff, switchesOn } from "./permit.ts";

/** Whether the function can take its machine down and start it again. */
export const restartsMachine = ({ acts, aim }: FunctionSpec): boolean =>
  aim !== "off" && (acts.some((verb) => reboots(verb) || verb === "upgrade") || (acts.some(switchesOff) && acts.some(switchesOn)));

/** Whether the site has added the function, so that the rules for its restarts apply. */
export const isAdded = ({ isTested, own }: FunctionSpec): boolean => own === "added" || isTested === true;

/** The function that emitted a run's event, if the site has added it. */
export function siteEmitter({ event }: Pick<ActIntent, "event">, specs: readonly FunctionSpec[]): FunctionSpec | undefined {
  const emitter = functionsIn(event).at(-1);
  return emitter === undefined ? undefined : specs.find((spec) => spec.id === emitter && isAdded(spec));
}

export const restartedBy = (run: string, machine: string): string =>
  `no restart was needed, because run ${run} has already restarted ${machine}`;
export const restartedOtherwise = (machine: string): string =>
  `no restart was needed, because ${machine} has already restarted outside Lightsout`;

/** An alert's start counts at most this far back, because it comes from the sender's clock. */
export const maxAlertAgeMs = hourMs;

/** An event that returns after a pause of this length is a new reason for a restart. */
export const quietMs = 30 * minuteMs;

/** A function's last restart of a machine, and whether the function's event has returned since. */
export interface Answered {
  /** The run of the function. */
  readonly run: string;
  /** When the restart was over. */
  readonly at: number;
  /** The event position at which the machine was started. */
  readonly position: number;
  /** The latest event since then. */
  readonly last?: { readonly at: number; readonly position: number };
  /** The run that asks, or has asked, whether to restart the machine again. */
  readonly asked?: { readonly run: string; readonly function: string };
}

/**
 * Adds later events to the record. Returns `undefined` if they have paused, and the same record if none is new.
 *
 * @param isAsking a question is open. It decides for itself when the event has stopped
 */
export function nextAnswered(
  answered: Answered,
  events: readonly { readonly seq: number; readonly time: number }[],
  isAsking: boolean,
): Answered | undefined {
  let { last } = answered;
  for (const { seq, time } of events) {
    if (seq <= (last?.position ?? answered.position)) continue;
    if (!isAsking && time - Math.max(answered.at, last?.at ?? 0) >= quietMs) return undefined;
    last = { at: time, position: seq };
  }
  return last && last !== answered.last ? { ...answered, last } : answered;
}
