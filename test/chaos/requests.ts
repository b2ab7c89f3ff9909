import type { Dice } from "#test/fuzz/mutate.ts";
import { names } from "./site.ts";

type Request = (machine: string, number: number) => { readonly type: string; readonly data: object };

/** Requests whose result is visible soon. */
const quick: readonly Request[] = [
  (machine) => ({ type: "power-cycle", data: { machine, hard: true } }),
  (machine) => ({ type: "power-cycle", data: { machine, hard: true } }),
  (machine) => ({ type: "power-off-requested", data: { machine, hard: true } }),
  (machine) => ({ type: "power-on-requested", data: { machine } }),
];

/** Requests to an operating system. After an interruption, the run waits many minutes for their effect. */
const slow: readonly Request[] = [
  (machine) => ({ type: "power-cycle", data: { machine } }),
  (machine) => ({ type: "power-off-requested", data: { machine } }),
  (machine) => ({ type: "drill-requested", data: { machine } }),
  // The number rises, so that there is always a newer version.
  (machine, number) => ({ type: "upgrade-requested", data: { machine, version: `v1.14.${number}` } }),
];

const mixes = { quick, mixed: [...quick, ...slow] } as const;

/** Which functions chaos is made of: those of power alone, or all that have acts of their own. */
export type Mix = keyof typeof mixes;

/** Returns the next request for a random machine. Each request has a different `number`. */
export function nextRequest(dice: Dice, mix: Mix, seed: number, number: number): object {
  const machine = names[dice(names.length)] as string;
  return { id: `chaos-${seed}-${number}`, ...mixes[mix][dice(mixes[mix].length)]?.(machine, number) };
}
