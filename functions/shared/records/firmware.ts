import type { Powers } from "#adapters/power/port.ts";
import { type EventStore, isSameJson, machineRecord, present } from "#events";
import { afterReading, type FlashRecord } from "../rules/firmware/flash.ts";

export const flashRecord = machineRecord<FlashRecord>("seen", "flash.");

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
    await flashRecord.change(store, machine, (known = { machine }) => {
      const { abandoned, boot, running, staged } = next(known);
      if (!abandoned && !boot && !running && !staged) return null;
      const record = { machine, ...present({ running, staged, boot, abandoned }) };
      return isSameJson(record, known) ? undefined : record;
    });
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

/**
 * Records the updates that any reading of `activity` shows. Wrap the real devices, below the attestations: an operator's confirmation that
 * a machine is off must not end a flash.
 */
export function withFlashRecords(powers: Powers, store: Pick<EventStore, "kv">, now: () => number): Powers {
  const flashes = createFlashes(store, now);
  return {
    of(machine, why) {
      const power = powers.of(machine, why);
      return {
        ...power,
        async activity(signal) {
          const before = await flashes.of(machine);
          const activity = await power.activity(signal);
          await flashes.change(machine, (record) => {
            // A slow answer must not end an update that another reading has found meanwhile.
            const reading = isSameJson(record, before) ? activity : { ...activity, updatesUnknown: true };
            return afterReading(record, reading, now());
          });
          return activity;
        },
      };
    },
  };
}
