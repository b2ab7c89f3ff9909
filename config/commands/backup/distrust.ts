import { randomUUID } from "node:crypto";
import { userInfo } from "node:os";
import { createArms } from "#adapters/netboot/arms.ts";
import {
  activeSettings,
  builtinEvents,
  type Clock,
  createBus,
  createIncidents,
  createSeenHealthy,
  createSettings,
  type EventStore,
  freezeRequested,
  frozenByLightsout,
  noteRestored,
} from "#events";
import type { Contents } from "../../backup/format.ts";

/**
 * Makes a filled store safe to serve from, although machines may have changed since its backup. Approvals need nothing here: each belongs
 * to a run, and no run of the backup goes on.
 */
export async function distrust(store: EventStore, { header, position }: Contents, clock: Clock): Promise<void> {
  const restored = `the store was restored from a backup of ${header.at}`;
  await noteRestored(store, { position, backupAt: header.at });

  const arms = createArms({ kv: store.kv, clock });
  for (const { machine, state } of await arms.all()) if (state === "armed") await arms.disarm(machine, { why: restored });

  const settings = createSettings(store);
  // Includes attestations that seem expired, because the clock of this host may be wrong.
  const { attested, freeze } = activeSettings(new Map((await store.kv.list("settings")).map((entry) => [entry.key, entry])), 0);
  for (const machine of attested) await settings.setAttestation(machine, undefined);

  // A machine that is lost may have been power-cycled for it after the backup. So a person is asked first.
  await createIncidents(store).doubtAll(`${restored}, so it may have been power-cycled since`);
  await createSeenHealthy(store, clock).interrupt();

  const reason = freeze ? `${restored}. Before that, ${freeze.by} had frozen everything: ${freeze.reason}` : restored;
  await settings.setFreeze({ reason, by: frozenByLightsout, since: new Date(clock.now()).toISOString() });
  const about = { id: randomUUID(), source: `lightsout/${header.site}/restore`, actor: userName() };
  await createBus(store, builtinEvents).publish(freezeRequested, { reason }, about);
}

function userName(): string {
  try {
    return userInfo().username;
  } catch {
    // In a container the user may have no name.
    return `user ${process.getuid?.()}`;
  }
}
