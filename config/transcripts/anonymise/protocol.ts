import type { Traffic } from "#adapters/power/transcript.ts";
import type { PrivateValues, StandIns } from "./private-values.ts";

/** Makes the traffic of one protocol anonymous. It keeps only the values that it knows to be harmless. */
export interface Anonymiser {
  /** The private values that the BMC itself has reported. */
  learn(traffic: readonly Traffic[]): Partial<PrivateValues>;
  /** Returns a function that converts one request of `traffic`, or drops it. */
  prepare(traffic: readonly Traffic[], standIns: StandIns): (one: Traffic) => Traffic | undefined;
  /** Every text in converted traffic, decoded, for the final search. */
  textsIn(traffic: readonly Traffic[]): readonly FoundText[];
}

export interface FoundText {
  readonly text: string;
  readonly isLabel: boolean;
}
