import { encodeToken } from "./store.ts";

/** What a machine draws, in watts, as its BMC reports it. Kept in the bucket `capacity`. What is unknown is absent, never 0. */
export interface Watts {
  /** The last reading. Small changes are not written. */
  readonly now?: number;
  /** The most that it has drawn while it was on. */
  readonly most?: number;
  /** What it draws while it is off. */
  readonly standby?: number;
}

/** The key of a machine's `Watts`. */
export const wattsKey = (machine: string): string => `watts.${encodeToken(machine)}`;

/** Whether a machine can draw this much. BMCs report 0, 32767 or 65535 when they have no value. */
export const isPossibleDraw = (watts: number | undefined): watts is number => watts !== undefined && watts > 0 && watts < 30_000;
