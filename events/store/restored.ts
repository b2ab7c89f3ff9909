import { createRecords } from "./records.ts";
import type { EventStore } from "./store.ts";

/** The last restore of a store. */
export interface Restored {
  /** The backup's last event position. A run of an event up to here may have acted after the backup, whatever its journal says. */
  readonly position: number;
  /** When the backup was made. ISO 8601. */
  readonly backupAt: string;
}

const key = "restored";
const recordsOf = ({ kv }: Pick<EventStore, "kv">) => createRecords<Restored>(kv, "settings");

/** `undefined` if the store was never restored. It does not change while a worker runs. */
export const readRestored = async (store: Pick<EventStore, "kv">): Promise<Restored | undefined> =>
  (await recordsOf(store).get(key))?.value;

export async function noteRestored(store: Pick<EventStore, "kv">, restored: Restored): Promise<void> {
  await recordsOf(store).change(key, () => restored);
}
