import {
  backoffMs,
  dayMs,
  type Entry,
  endAsleep,
  isEventOf,
  lastDisruption,
  listed,
  type RunStatus,
  type RuntimeContext,
  sleepRequested,
  wakeRequested,
} from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { type Backoff, createScaleRecords, isRecent } from "../../shared/records/scaling.ts";
import { isPlanned } from "../../shared/rules/acts.ts";

/** After this many failed wakes in a row, the machines are unlikely to be at fault. */
const maxFailures = 2;

/** How long the scaler leaves a machine alone after a wake or a sleep that ended with this status. */
const leftAloneMs: Partial<Record<RunStatus, number>> = { refused: 10 * 60_000, failed: 10 * 60_000, cancelled: 3_600_000, denied: dayMs };

/** Each attempt to sleep cordons the Node, and may evict pods. So the pause doubles after each unsuccessful sleep, up to this limit. */
const longestPauseMs = 6 * 3_600_000;

const isRefusalByBattery = (entry: Entry): boolean =>
  entry.is === "judged" && entry.verdicts.some(({ guard, says }) => guard === "battery" && says === "refuse");

type Kind = Backoff["of"];

/**
 * Returns a function that updates the records after a wake or a sleep, whatever its outcome. That function returns which of the two the run
 * was, or `undefined` for any other run.
 */
export function createOutcomeRecorder(
  { clock, ledger, store }: Pick<RuntimeContext, "clock" | "ledger" | "store">,
  ports: Pick<Ports, "capacity">,
) {
  const records = createScaleRecords(store);

  const backOff = async (machine: string, run: string, of: Kind, { at, reason = "", status }: Extract<Entry, { is: "finished" }>) => {
    const forMs = leftAloneMs[status];
    if (forMs === undefined) return;
    await records.learn(machine, ({ backoff: last }) => {
      if (last?.run === run) return {};
      const times = last?.of === of && isRecent(last, at) ? (last.times ?? 1) + 1 : 1;
      const pauseMs = of === "sleep" ? Math.max(forMs, backoffMs(forMs, times - 1, longestPauseMs)) : forMs;
      return { backoff: { of, run, times, until: at + pauseMs, why: `its last ${of} ended with status ${status}: ${reason}` } };
    });
  };

  const callOffSleep = async (machine: string, run: string) => {
    const since = new Date(clock.now()).toISOString();
    await ledger.change(machine, (now) => {
      // Remove the run's `turn`, so that a Lightsout instance that was suspended cannot write *asleep* afterwards.
      const { turn, ...rest } = now;
      return endAsleep(turn === run ? rest : now, { why: "its sleep was cancelled", by: "Lightsout", since }, run);
    });
    await records.learn(machine, ({ sleep }) => (sleep?.run === run ? { sleep: undefined } : {}));
  };

  const endPlannedWake = async (machine: string, run: string, { reason, status }: Extract<Entry, { is: "finished" }>) => {
    const { entry, planned } = await ports.capacity.of(machine);
    if (planned?.run !== run) return;
    const serves = status === "ok" && !entry.asleep;
    for (const cause of serves || status === "failed" ? planned.causes : []) {
      await records.changeDemand(cause, (demand) => {
        if (!demand || (serves && demand.stopped)) return demand;
        if (serves) return { ...demand, failed: undefined };
        const failed = [...(demand.failed ?? []).filter((one) => one.run !== run), { machine, run }];
        const why = `its last wakes have failed: ${listed([...new Set(failed.map((one) => one.machine))])}. The last error: ${reason}`;
        return { ...demand, failed, ...(failed.length >= maxFailures && { stopped: { at: clock.now(), why } }) };
      });
    }
    await records.changeWake(machine, run, (wake) => (serves ? { servesSince: clock.now(), ...wake } : undefined));
  };

  return async (machine: string, run: string, entries: readonly Entry[]): Promise<Kind | undefined> => {
    const started = entries[0];
    const finished = entries.at(-1);
    if (started?.is !== "started" || finished?.is !== "finished") return undefined;
    const kind = isEventOf(wakeRequested, started.event) ? "wake" : isEventOf(sleepRequested, started.event) ? "sleep" : undefined;
    if (!kind) return undefined;
    const isRefusedOrder = finished.status === "refused" && !isPlanned(started);
    // A refusal on battery needs no backoff, because the planner itself waits until utility power is back.
    if (!isRefusedOrder && !entries.some(isRefusalByBattery)) await backOff(machine, run, kind, finished);
    if (kind === "wake") await endPlannedWake(machine, run, finished);
    else if (lastDisruption(entries) === undefined) await callOffSleep(machine, run);
    return kind;
  };
}
