import type { Clock, PowerSeen } from "#events";

/**
 * The longest time between two readings of a serving machine's BMC. The manual promises to find a dead BMC or a false Off within five
 * minutes, and the last 30 seconds are for the timeout of the reading, or for the comparison with the lease.
 */
const maxGapMs = 270_000;
/** With its jitter, a round begins at most this many intervals after the previous one. */
const longestRound = 1.1;

/** The last readings that showed a machine as on. */
export interface OnReadings {
  /** @param ledgerRevision the revision of the machine's ledger entry before the reading */
  note(machine: string, ledgerRevision: number | undefined): void;
  forget(machine: string): void;
  /** Whether the next reading of a serving machine can wait for another round. */
  canWait(seen: PowerSeen, ledgerRevision: number | undefined): boolean;
}

export function createOnReadings(clock: Pick<Clock, "mono">, everyMs: number): OnReadings {
  const readings = new Map<string, { readonly at: number; readonly ledgerRevision: number | undefined }>();
  return {
    note: (machine, ledgerRevision) => void readings.set(machine, { at: clock.mono(), ledgerRevision }),
    forget: (machine) => void readings.delete(machine),
    canWait({ disproved, machine, silent, state, untold }, ledgerRevision): boolean {
      const last = readings.get(machine);
      // A run that has switched the machine since the last reading has changed its ledger entry.
      if (!last || last.ledgerRevision !== ledgerRevision) return false;
      if (state !== "on" || silent || untold || disproved) return false;
      return clock.mono() - last.at + longestRound * everyMs <= maxGapMs;
    },
  };
}
