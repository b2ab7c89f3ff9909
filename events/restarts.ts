// Which runs restart a machine without a person's order, and what they say if the restart was not needed.
import { functionsIn } from "./chain.ts";
import type { ActIntent, FunctionSpec } from "./runtime/function.ts";
import { reboots, switchesOff, switchesOn } from "./runtime/permit.ts";

/** Whether the function can take its machine down and start it again. */
export const restartsMachine = ({ acts, aim }: FunctionSpec): boolean =>
  aim !== "off" && (acts.some((verb) => reboots(verb) || verb === "upgrade") || (acts.some(switchesOff) && acts.some(switchesOn)));

/** The function that emitted a run's event, if the site has added it. */
export function siteEmitter({ event }: Pick<ActIntent, "event">, specs: readonly FunctionSpec[]): FunctionSpec | undefined {
  const emitter = functionsIn(event).at(-1);
  return emitter === undefined ? undefined : specs.find(({ id, own }) => id === emitter && own === "added");
}

export const restartedBy = (run: string, machine: string): string =>
  `no restart was needed, because run ${run} has already restarted ${machine}`;
export const restartedOtherwise = (machine: string): string =>
  `no restart was needed, because ${machine} has already restarted outside Lightsout`;
