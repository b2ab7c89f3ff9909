import { createRecords } from "../store/records.ts";
import { type EventStore, encodeToken } from "../store/store.ts";
import type { FleetPicture } from "./fleet-picture.ts";

/** The last time that a function was paused or resumed. */
export interface PauseSetting {
  readonly isPaused: boolean;
  readonly by: string;
  /** ISO 8601. */
  readonly since: string;
  readonly reason?: string;
  /** Set if Lightsout has disabled a site's function: the digest of its code. Other code ends the pause. */
  readonly disabledCode?: string;
}

const keyOf = (id: string): string => `function.${encodeToken(id)}`;

export async function setPause({ kv }: EventStore, id: string, setting: PauseSetting): Promise<void> {
  await createRecords<PauseSetting>(kv, "settings").change(keyOf(id), () => setting);
}

/** Reads one function's setting from the store. */
export const readPause = async ({ kv }: EventStore, id: string): Promise<PauseSetting | undefined> =>
  (await createRecords<PauseSetting>(kv, "settings").get(keyOf(id)))?.value;

/** Returns a lookup by function id. It uses the fleet picture, so an event costs no request to the store. */
export async function pausesIn(picture: FleetPicture): Promise<(id: string) => PauseSetting | undefined> {
  const settings = await picture.records<PauseSetting>("settings");
  return (id) => settings.get(keyOf(id))?.value;
}
