import type { Hardware, PartHealth } from "#events";

/** A machine's hardware as last read. In a reading that is `stale`, nothing counts as `ok` any more. */
export interface HardwareRow extends Omit<Hardware, "isPartial"> {
  /** The worst of `parts` and `system`. It is `ok` only if every kind of part is known to be. */
  readonly health: PartHealth;
  /** When it was read, ISO 8601. */
  readonly readAt: string;
  readonly stale?: true;
}
