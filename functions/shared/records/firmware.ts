import { type EventStore, isSameJson, machineRecord, present } from "#events";
import type { FlashRecord } from "../rules/firmware/flash.ts";

export const flashRecord = machineRecord<FlashRecord>("seen", "flash.");
/** When the newest flash, or boot that applies an update, began. The flash record may be gone before the Node is Ready. */
const lastFlashRecord = machineRecord<{ readonly since: number }>("seen", "last-flash.");
/** A boot is recorded before the request that starts it, and a slow BMC confirms that request this much later. */
const beforeRequestMs = 120_000;

/**
 * How long a repeated `start` counts as the same flash. An image that the last check held back may be sent much later, and the flash then
 * counts from that later time.
 */
const sameFlashMs = 60_000;

/** The firmware flashes that Lightsout started or observed. The records survive the end of a run, a restart, and an unresponsive BMC. */
export interface Flashes {
  of(machine: string): Promise<FlashRecord>;
  /**
   * Records a flash. The guard `firmware` calls this before an image is sent. Until `finish`, the flash blocks every run, including the run
   * that started it. Idempotent.
   */
  start(machine: string, flash: { readonly name: string; readonly run: string }): Promise<void>;
  /** Call this before the boot that applies an update. */
  startBoot(machine: string, boot: Omit<NonNullable<FlashRecord["boot"]>, "since">): Promise<void>;
  /** Ends the flash that this run started. */
  finish(machine: string, run: string): Promise<void>;
  /** Writes only if something changes. A record without any update is deleted. */
  change(machine: string, change: (record: FlashRecord) => FlashRecord): Promise<void>;
}

export function createFlashes(store: Pick<EventStore, "kv">, now: () => number): Flashes {
  const change: Flashes["change"] = async (machine, next) => {
    const stored = await flashRecord.change(store, machine, (known = { machine }) => {
      const { abandoned, boot, host, running, staged } = next(known);
      if (!abandoned && !boot && !running && !staged) return null;
      const record = { machine, ...present({ running, staged, boot, abandoned, host }) };
      return isSameJson(record, known) ? undefined : record;
    });
    const since = (stored?.boot ?? stored?.running)?.since;
    if (since !== undefined) await lastFlashRecord.change(store, machine, (last) => (last && last.since >= since ? undefined : { since }));
  };
  return {
    change,
    of: async (machine) => (await flashRecord.get(store, machine)) ?? { machine },
    start: (machine, { name, run }) =>
      change(machine, (record) => {
        const isKnown = record.running?.run === run && record.running.name === name && now() - record.running.since < sameFlashMs;
        return isKnown ? record : { ...record, running: { name, run, since: now() } };
      }),
    startBoot: (machine, boot) => change(machine, (record) => ({ ...record, boot: { ...boot, since: now() } })),
    finish: (machine, run) => change(machine, (record) => (record.running?.run === run ? { ...record, running: undefined } : record)),
  };
}

/** Whether firmware may have been flashed since this time. A boot in that period says nothing about how long the next boot takes. */
export async function hasFlashedSince(store: Pick<EventStore, "kv">, machine: string, since: number): Promise<boolean> {
  const last = await lastFlashRecord.get(store, machine);
  return last !== undefined && last.since >= since - beforeRequestMs;
}
