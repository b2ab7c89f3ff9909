import type { Followed, SavedCopies } from "#adapters/machineconfig/port.ts";

/** A configuration that a machine runs. */
export interface Sighting {
  readonly id: string;
  readonly bootId: string;
  /** Talos would show a configuration that was written to the disk in this boot, and shows none. */
  readonly isDiskUnchanged: boolean;
}

/** How often an unchanged copy is confirmed on disk. */
const confirmMs = 3_600_000;

/** Whether the machine runs another configuration than earlier in this boot, although none was stored: that is a trial. */
export const isTrial = ({ latest }: Followed, { bootId, id, isDiskUnchanged }: Sighting): boolean =>
  isDiskUnchanged && latest?.bootId === bootId && latest.id !== id;

/** The copies after a machine has been healthy with a configuration for long enough; `undefined` if nothing needs to be written. */
export function copiesAfter(before: Followed, { bootId, id, isDiskUnchanged }: Sighting, now: number): SavedCopies | undefined {
  const known = [before.latest, before.booted].find((copy) => copy?.id === id);
  if (known && known === before.latest && known.bootId === bootId && now - known.confirmedAt < confirmMs) return undefined;
  const latest = { id, bootId, savedAt: known?.savedAt ?? now, confirmedAt: now };
  const hasBooted = isDiskUnchanged || before.booted?.id === id || (known !== undefined && known.bootId !== bootId);
  const booted = hasBooted ? latest : before.booted;
  return { latest, ...(booted && { booted }) };
}
