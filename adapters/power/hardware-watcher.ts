import {
  awaitsConfirmation,
  type BucketCopy,
  bucketCopy,
  type Controller,
  confirmMs,
  encodeToken,
  explain,
  type HardwareSeen,
  hardwareRecord,
  hourMs,
  isDeviceFailure,
  partFaultsRecord,
  powerRecord,
  type Round,
  type RuntimeContext,
  recordChanges,
  resyncMs,
  shareOf,
  withRest,
} from "#events";
import { withLowPriority } from "./governor.ts";
import { recordFaults } from "./part-faults.ts";
import type { Powers } from "./port.ts";

const everyMs = hourMs;
/** Some BMCs report a healthy roll-up above a failed part, so every part is read once a day. */
const fullyEveryMs = 24 * everyMs;
/** How soon a reading is tried again after a failure. */
const retryMs = 15 * 60_000;
/** How long after its start a machine is read again. */
const postMs = 10 * 60_000;
/** The pause between two searches while a machine may become due at any time. */
const roundMs = 60_000;
/** So many readings of a round begin without a pause, so that a small site is known right after its start. */
const withoutPause = 10;
/** The longest time from the start of one reading to that of the next. In a large fleet it is less, so that all are read in time. */
const apartMs = 1000;
/** How many BMCs are read at the same time. */
const atOnce = 250;

interface Options {
  readonly power: Powers;
  /** The machines that have a BMC. */
  readonly machines: readonly string[];
  readonly runtime: Pick<RuntimeContext, "clock" | "log" | "picture" | "store" | "worker">;
}

/**
 * Reads the health and firmware of every machine once an hour, one machine after the other, and keeps the readings in the store. The live
 * workers share the machines. All other requests to a BMC go first. A BMC that is silent, or whose machine a run holds, is left alone.
 * A fault that begins or goes is confirmed by an extra reading.
 */
export function hardwareController({ machines, power, runtime }: Options): Controller {
  const { clock, log, picture, store } = runtime;
  const reading = new Map<string, Promise<void>>();
  const failedAt = new Map<string, number>();
  /** Machines whose driver cannot tell. */
  const unable = new Set<string>();
  // A clock that was set back must not stop the readings.
  const isWithin = (at: string, ms: number) => Math.abs(clock.now() - Date.parse(at)) < ms;
  const periodMs = (seen: BucketCopy<"seen">, machine: string): number =>
    awaitsConfirmation(partFaultsRecord.in(seen, machine), clock.now()) ? confirmMs : everyMs;

  /** What the store knows, if the machine is due. */
  const finder = async () => {
    const [seen, claims] = await Promise.all([bucketCopy(picture, "seen"), picture.records("claims")]);
    return (machine: string): Due | undefined => {
      const { bmc, silent, since = "", state } = powerRecord.in(seen, machine) ?? {};
      const stored = hardwareRecord.in(seen, machine);
      const last = stored?.from === bmc?.from ? stored : undefined;
      // Parts are replaced and firmware is flashed while a machine is off, and the BMC learns of them during POST.
      const hasStarted = state === "on" && last !== undefined && since > last.at && !isWithin(since, postMs);
      // The power watcher makes the first contact with a BMC.
      if (!bmc || silent || (last && isWithin(last.at, periodMs(seen, machine)) && !hasStarted)) return undefined;
      const hasJustFailed = clock.mono() - (failedAt.get(machine) ?? Number.NEGATIVE_INFINITY) < retryMs;
      if (hasJustFailed || reading.has(machine) || claims.has(encodeToken(machine))) return undefined;
      return { from: bmc.from, last: last && isWithin(last.fullyAt, fullyEveryMs) ? last : undefined };
    };
  };

  const read = async (machine: string, { from, last }: Due, { signal, track }: Round): Promise<void> => {
    // Not monitored: a reading yields to all other requests, so it may take long on one slow BMC.
    const [answer] = await Promise.allSettled([withLowPriority(async () => power.of(machine).hardware?.(last, signal))]);
    if (answer.status === "rejected" && isDeviceFailure(answer.reason)) {
      if (!failedAt.has(machine) && !signal.aborted)
        log.note("warn", `cannot read the hardware health of ${machine}: ${explain(answer.reason)}`);
      return void failedAt.set(machine, clock.mono());
    }
    // One key for all, because a large fleet reads no machine twice within minutes.
    await track("reading", async () => {
      if (answer.status === "rejected") throw answer.reason;
      const found = answer.value;
      await recordFaults(runtime, machine, found);
      if (!found) return void unable.add(machine);
      const at = new Date(clock.now()).toISOString();
      await hardwareRecord.change(store, machine, () => ({ ...found, at, fullyAt: last?.fullyAt ?? at, ...(from && { from }) }));
      failedAt.delete(machine);
    });
  };

  /** The time until a reading of a machine that is not due now may become due. */
  const untilDueMs = async (able: readonly string[]): Promise<number> => {
    const seen = await bucketCopy(picture, "seen");
    let soonest = resyncMs;
    for (const machine of able) {
      const { since = "" } = powerRecord.in(seen, machine) ?? {};
      const last = hardwareRecord.in(seen, machine);
      if (!last || since > last.at || failedAt.has(machine)) return 0;
      soonest = Math.min(soonest, periodMs(seen, machine) - Math.abs(clock.now() - Date.parse(last.at)));
    }
    return soonest;
  };

  /** Returns the time until the next reading may be due. */
  const readDue = async (round: Round): Promise<number> => {
    const { progress, signal } = round;
    const able = machines.filter((machine) => !unable.has(machine));
    const due = able.length === 0 ? [] : able.filter(await finder());
    if (due.length === 0) return await untilDueMs(able);
    const { isMine } = await shareOf(runtime.worker(), store);
    const pauseMs = Math.min(apartMs, (0.8 * everyMs) / able.length);
    for (const [index, machine] of due.filter(isMine).entries()) {
      if (index >= withoutPause) await clock.sleep(pauseMs, signal);
      while (reading.size >= atOnce) await clock.sleep(apartMs, signal);
      // A round may take most of an hour.
      progress();
      const stillDue = (await finder())(machine);
      if (!stillDue) continue;
      reading.set(
        machine,
        read(machine, stillDue, round).then(() => void reading.delete(machine)),
      );
    }
    return 0;
  };

  const started = clock.mono();
  return withRest(
    { clock, inputs: [recordChanges(picture, { seen: powerRecord.isKey })] },
    {
      name: "hardware",
      task: "record the hardware health of machines",
      runsOn: "share",
      everyMs: roundMs,
      watch: () => () => Promise.all(reading.values()),
      async reconcile(round: Round): Promise<number> {
        const dueInMs = await readDue(round);
        if (dueInMs > roundMs) return dueInMs;
        // At first the rounds follow closely, because the power watcher is still meeting the BMCs.
        return Math.min(roundMs, Math.max(1000, (clock.mono() - started) / 2));
      },
    },
  );
}

interface Due {
  readonly from: string | undefined;
  /** The last reading, unless every part must be read. */
  readonly last: HardwareSeen | undefined;
}
