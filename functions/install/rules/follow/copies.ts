import type { Followed, SavedCopies } from "#adapters/machineconfig/port.ts";

/** A configuration that a machine runs. */
export interface Sighting {
  readonly id: string;
  readonly bootId: string;
  /** No configuration was written to disk during this boot. True only with a Talos version whose API would report such a write. */
  readonly isDiskUnchanged: boolean;
}

/** How often an unchanged copy is confirmed on disk. */
const confirmMs = 3_600_000;

/**
 * Whether a configuration is on trial: the machine runs a different configuration than earlier in this boot, but none was written to disk.
 */
export const isTrial = ({ latest }: Followed, { bootId, id, isDiskUnchanged }: Sighting): boolean =>
  isDiskUnchanged && latest?.bootId === bootId && latest.id !== id;

/** The copies to save once a machine has been healthy with a configuration for long enough; `undefined` if nothing needs to be written. */
export function copiesAfter(before: Followed, { bootId, id, isDiskUnchanged }: Sighting, now: number): SavedCopies | undefined {
  const known = [before.latest, before.booted].find((copy) => copy?.id === id);
  if (known && known === before.latest && known.bootId === bootId && now - known.confirmedAt < confirmMs) return undefined;
  const latest = { id, bootId, savedAt: known?.savedAt ?? now, confirmedAt: now };
  const hasBooted = isDiskUnchanged || before.booted?.id === id || (known !== undefined && known.bootId !== bootId);
  const booted = hasBooted ? latest : before.booted;
  return { latest, ...(booted && { booted }) };
}
