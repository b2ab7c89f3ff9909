import type { EventStore } from "#events";
import { dayMs } from "#events";
import { coverageKey, coverageRecords, machineLogKey, machineLogs, outageKey, outageRecords } from "#functions/shared/records/outages.ts";
import type { MachineLog, OutageRecord } from "#functions/shared/rules/outage.ts";

export const versions = { os: "Talos (v1.13.0)", kubelet: "v1.36.0" };

export const logOf = (machine: string, more: Partial<MachineLog> = {}): MachineLog => ({
  machine,
  pool: "workers",
  since: 0,
  next: 1,
  lastEnd: 0,
  bootId: "",
  versions,
  ...more,
});

/** An unplanned outage of three minutes. */
export const outageOf = (machine: string, start: number, more: Partial<OutageRecord> = {}): OutageRecord => ({
  machine,
  number: 1,
  start,
  podsFreedAt: start + 90_000,
  end: start + 180_000,
  planned: false,
  cause: "silent",
  endedBy: { kind: "lightsout" },
  bootId: "a",
  versions,
  workloads: [],
  suspects: [],
  ...more,
});

/** Stores 25 days of history, in which each machine has `each` outages. */
export async function writeHistory(store: EventStore, machines: readonly string[], each: number, now: number): Promise<void> {
  const since = now - 25 * dayMs;
  await coverageRecords(store).change(coverageKey, () => ({ since, until: now, gaps: [[now - 9.5 * dayMs, now - 9 * dayMs]] }));
  const write = async (machine: string, index: number): Promise<void> => {
    await machineLogs(store).change(machineLogKey(machine), () => logOf(machine, { since, next: each + 1 }));
    for (let number = 1; number <= each; number += 1) {
      const start = Math.round(since + ((number - ((index * 0.618) % 0.9)) * 24 * dayMs) / each);
      const planned = (index + number) % 4 === 0;
      const end = start + 120_000 + ((index * number * 7919) % 600_000);
      const outage = outageOf(machine, start, { number, end, planned, cause: planned ? "announced" : "silent" });
      await outageRecords(store).change(outageKey(outage), () => outage);
    }
  };
  await Promise.all(machines.map(write));
}
