/** Timeouts and retries for a BMC; times in milliseconds. */
export interface IpmiTimeouts {
  /** Timeout for one response. Each retry waits half of this longer. Default 1000. */
  readonly packetMs: number;
  /** How often a read is sent before the session counts as lost. Default 4. */
  readonly tries: number;
  /** How often the session set-up is tried. Default 5. */
  readonly setupTries: number;
  /** Timeout for a request that is never resent, and for the last try of a set-up. Default 7000, as for all tries of a read. */
  readonly onceMs: number;
  /** Pause before a busy BMC is asked again. Default 5000; shorter pauses have crashed BMCs. */
  readonly busyMs: number;
  /** How often a busy BMC is asked. Default 3. */
  readonly busyTries: number;
  /** A session unused for this long is closed, well before BMCs drop it themselves (30 to 60 s). Default 10 000. */
  readonly idleMs: number;
}

/** Defaults as documented at each field. */
export const defaultTimeouts: IpmiTimeouts = {
  packetMs: 1000,
  tries: 4,
  setupTries: 5,
  onceMs: 7000,
  busyMs: 5000,
  busyTries: 3,
  idleMs: 10_000,
};

/** The timeout of each of `tries` transmissions. */
export function waits(packetMs: number, tries: number): number[] {
  const all: number[] = [];
  for (let index = 0; index < tries; index += 1) all.push(packetMs * (1 + index / 2));
  return all;
}
