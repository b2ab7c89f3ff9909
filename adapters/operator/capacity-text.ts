// The texts about capacity that the command line and chat share.
import type { CapacityView } from "./port.ts";

/** Such as `Pool gpu: 1 of 3 awake, 2 asleep, minimum 0`. */
export const poolText = ({ asleep, awake, by, minimum, name, size }: CapacityView["pools"][number]): string =>
  `Pool ${name}: ${awake ?? "?"} of ${size} awake, ${asleep} asleep, minimum ${minimum}${by === "lightsout" ? "" : `, scaled by ${by}`}`;

/** Such as `Tesla-T4: 2 of 8 GPUs in use, 4 asleep`. */
export const gpuModelText = ({ asleep, model = "Unknown model", total, used }: NonNullable<CapacityView["gpus"]>[number]): string =>
  `${model}: ${used ?? "?"} of ${total} GPUs in use, ${asleep} asleep`;

/** Reads `+2` as two more machines, and `3` as three in total. `undefined` for any other text. */
export function readMachineCount(count: string): { add: number } | { to: number } | undefined {
  if (/^\+[1-9]\d*$/.test(count)) return { add: Number(count) };
  return /^\d+$/.test(count) ? { to: Number(count) } : undefined;
}
