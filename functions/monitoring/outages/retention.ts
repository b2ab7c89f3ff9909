import { type Controller, type Round, type RuntimeContext, shareOf } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { machineLogKey, machineLogs, outageKey, outageRecords, readOutageLog } from "../../shared/records/outages.ts";
import { type MachineLog, retentionMs } from "../../shared/rules/outage.ts";
import { withOffEnded } from "./rules/machine-log.ts";
import { waitsIn } from "./rules/runs.ts";

const atOnce = 8;
const everyMs = 5 * 60_000;

/** Deletes outages after 90 days, and ends the history of machines that have left the inventory. */
export function outageRetentionController(runtime: RuntimeContext, { inventory }: Pick<Ports, "inventory">): Controller {
  const { clock, store, worker } = runtime;
  const logs = machineLogs(store);
  const records = outageRecords(store);
  /** Expiry uses the monotonic clock, so that nothing is deleted early if the wall clock jumps ahead. */
  const monoToWall = clock.now() - clock.mono();

  async function endHistory({ machine, next }: MachineLog): Promise<void> {
    const now = clock.now();
    await records.change(outageKey({ machine, number: next }), (outage) =>
      outage && outage.end === undefined
        ? { ...outage, ...waitsIn([], outage, now), end: now, isAbandoned: true, endedBy: { kind: "person" } }
        : undefined,
    );
    await logs.change(machineLogKey(machine), (log) => log && { ...withOffEnded(log, now, undefined), next: next + 1, removedAt: now });
  }

  return {
    name: "outage-retention",
    task: "delete old outages",
    runsOn: "leader",
    everyMs,
    // After a reload, give the previous instance, which has the old inventory, time to stop.
    firstAfterMs: 60_000,
    async reconcile({ each }: Round): Promise<void> {
      const { machines, outages } = await readOutageLog(runtime);
      const oldest = Math.min(clock.mono() + monoToWall, clock.now()) - retentionMs;
      const expired = [
        ...outages.filter(({ end = oldest }) => end < oldest).map(outageKey),
        ...machines.values().flatMap(({ machine, removedAt = oldest }) => (removedAt < oldest ? [machineLogKey(machine)] : [])),
      ];
      await each(expired, atOnce, (key) => records.change(key, () => null));
      const removed = [...machines.values().filter(({ machine, removedAt }) => removedAt === undefined && !inventory.has(machine))];
      if (removed.length > 0 && (await shareOf(worker(), store)).isAgreed) await each(removed, atOnce, endHistory);
    },
  };
}
