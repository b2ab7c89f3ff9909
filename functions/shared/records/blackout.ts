import { type EventStore, powerRecord, singleRecord } from "#events";
import { type Blackout, isInBlackout } from "../rules/blackout.ts";

/** The site's current power failure. The record is deleted when its machines are back. */
export const blackoutRecord = singleRecord<Blackout>("seen", "blackout.now");

/** Whether a power failure of the site explains why this machine does not respond. */
export async function isDownInBlackout(store: Pick<EventStore, "kv">, machine: string, now: number): Promise<boolean> {
  const blackout = await blackoutRecord.get(store);
  return blackout?.confirmed !== undefined && isInBlackout(blackout, await powerRecord.get(store, machine), now);
}
