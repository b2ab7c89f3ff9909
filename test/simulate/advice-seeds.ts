import { createDice } from "#test/fuzz/mutate.ts";
import type { Happening } from "./happenings.ts";
import { happening } from "./kept.ts";
import type { History } from "./simulation.ts";

/** The histories of lower seeds stay as they are. */
export const firstWithAdvicePhase = 9_000_000;

/** Failures in which Lightsout cannot cut the power. In the last, the machine runs, and must not be fenced. */
const failures = {
  "dead supply": ["loses power with its BMC"],
  hang: ["its BMC is silent", "hangs"],
  "dead link": ["its BMC is silent", "is cut off"],
} as const;

/** Such a failure of a machine that runs a pod with a claim. */
export const outOfReach = (failure: keyof typeof failures, at: number, machine: string, lasts: number): Happening[] => [
  happening(at, "the pods of Deployments arrive", machine),
  ...failures[failure].map((what) => happening(at, what, machine, lasts)),
];

/** Adds four such failures a day, and ends the history with an advice phase, which begins with another. */
export function withAdvicePhase(history: History): History {
  const { days, happenings, machines, seed } = history;
  if (seed < firstWithAdvicePhase) return history;
  const dice = createDice(seed + 107_000_000);
  const names = Object.keys(failures) as (keyof typeof failures)[];
  const draw = (at: number, lasts: number) => outOfReach(names[dice(names.length)], at, `worker-${1 + dice(machines - 3)}`, lasts);
  const latest = Math.max(1, Math.floor(days * 86_400) - 2400);
  const more = Array.from({ length: Math.ceil(4 * days) }).flatMap(() => draw(600 + dice(latest), 900 + dice(2700)));
  return {
    ...history,
    happenings: [...happenings, ...more].toSorted((one, other) => one.at - other.at),
    advicePhase: { happenings: draw(0, 3600) },
  };
}
