import { replayable } from "../../runs/interruptions.ts";
import { type Entry, RunLostError } from "../../runs/journal.ts";
import { stallOf } from "../../runs/stalls.ts";
import { backoffMs } from "../../util/backoff.ts";
import { milliseconds } from "../../util/duration.ts";
import { BusyError, DeviceError, explain, LightsoutError } from "../../util/errors.ts";
import { elapsedBetween, elapsedSince, jumpSince, uptimeOf } from "../../util/uptime.ts";
import type { RunContext } from "../context.ts";
import { RunEnd } from "../control.ts";
import { inSlot, type SlotUse } from "./limited-work.ts";

/** Clocks of two workers may be this far apart. */
const clocksApartMs = 60_000;

/** As the `within` of a wait: it has no deadline, and none is journaled or shown. */
export const noDeadline = "3650d";

/** The countdown of a wait. */
export interface Countdown {
  left(): number;
  /** Shows why the run waits, and until when. */
  show(reason: string): void;
  /** Whether the countdown is paused. */
  isPaused(): boolean;
  /** Pauses the countdown while the cluster is unreachable (`away` is the reason), and resumes it when `away` is `undefined`. */
  outage(away: string | undefined): Promise<void>;
}

/** How long a run waits for an unreachable cluster. After that the run ends and a person is informed. */
export const outageMs = 24 * 3_600_000;

/**
 * Journals a wait's deadline once and counts down to it. A resumed run keeps the deadline, except for short waits: a wait that is no longer
 * than the possible difference between two workers' clocks starts again on another host, or after a reboot. The countdown can be paused while
 * the cluster is unreachable.
 *
 * @param about.since the act whose outcome starts the wait; default now
 * @param about.event the type of the event that ends the wait
 * @param about.untimed the wait does not count against the run's timeout
 */
export async function countdown(
  context: RunContext,
  step: string,
  withinMs: number,
  { event, since, untimed }: { readonly since?: string | undefined; readonly event?: string; readonly untimed?: true | undefined } = {},
): Promise<Countdown> {
  const { journal, runtime } = context;
  const { clock } = runtime;
  const { boot } = uptimeOf(clock);
  const isOurs = ({ by, uptime }: Entry) => by === runtime.worker() || uptime?.boot === boot || withinMs > clocksApartMs;
  const noted = replayable(journal.entries).findLast(
    (entry): entry is Extract<Entry, { is: "waiting" }> =>
      entry.is === "waiting" && entry.step === step && (entry.until !== undefined || entry.left !== undefined) && isOurs(entry),
  );
  const from = journal.entries.findLastIndex((entry) => entry.is === "outcome" && entry.step === since);
  const [outcome, ...after] = from < 0 ? [] : journal.entries.slice(from);
  const waitedMs = outcome && (isOurs(outcome) ? elapsedSince(outcome, clock) : timeShownBy([outcome, ...after]));
  const leftMs = noted?.until === undefined ? withinMs - (waitedMs ?? 0) : noted.until + jumpSince(noted, clock) - clock.now();
  // Another worker's wall clock may differ by minutes, so never wait longer than requested.
  const within = (ms: number) => Math.min(Math.max(0, ms), withinMs);
  let end = clock.mono() + within(leftMs);
  let paused =
    noted?.left === undefined ? undefined : { left: within(noted.left), since: clock.mono() - Math.max(0, elapsedSince(noted, clock)) };
  const left = () => (paused ? paused.left - Math.max(0, clock.mono() - paused.since - outageMs) : end - clock.mono());
  const hasDeadline = withinMs !== milliseconds(noDeadline);
  const show = (reason: string): void =>
    context.show({ status: "waiting", reason, step, ...(hasDeadline && { nextWake: clock.now() + left() }) });
  const begin = async () => {
    const until = hasDeadline && { until: clock.now() + left() };
    await journal.append({ is: "waiting", step, reason: step, ...until, ...(event && { event }), ...(untimed && { untimed }) });
    show(step);
  };
  const stall = stallOf(journal.entries);
  if (noted && noted.event === event && noted.untimed === untimed) show(noted.reason);
  else if (stall?.step === step) show(stall.reason);
  else await begin();
  return {
    left,
    show,
    isPaused: () => paused !== undefined,
    async outage(away) {
      if (away !== undefined && !paused) {
        paused = { left: left(), since: clock.mono() };
        await journal.append({ is: "waiting", step, reason: away, left: paused.left, paused: true });
      } else if (away === undefined && paused) {
        end = clock.mono() + left();
        paused = undefined;
        await begin();
      }
    },
  };
}

/** The time that has certainly passed between these entries. Only timestamps from the same worker can be compared. */
const timeShownBy = (entries: readonly Entry[]): number =>
  entries.reduce((sum, entry, index) => {
    const before = entries[index - 1];
    return before?.by === entry.by ? sum + elapsedBetween(before, entry) : sum;
  }, 0);

/** Like `countdown`, for a wait that is never paused. Returns a function that returns the remaining time. */
export const deadline = async (context: RunContext, step: string, withinMs: number, since?: string): Promise<() => number> =>
  (await countdown(context, step, withinMs, { since })).left;

/** Journals and shows the reason why a step's work is delayed, if the reason is new. Work that has outlived its step records nothing. */
export async function showWait(
  context: RunContext,
  wait: { step: string; reason: string; nextWake: number },
  signal: AbortSignal,
): Promise<void> {
  const { reason, step } = wait;
  const last = context.journal.entries.at(-1);
  if (signal.aborted || (last?.is === "waiting" && last.reason === reason)) return;
  context.show({ ...wait, status: "waiting", reason: `${step}: ${reason}` });
  await context.journal.append({ is: "waiting", step, reason });
}

/**
 * Returns the reason to keep waiting after the deadline, if a guard knows that the machine's boot takes longer. The extra time does not
 * count as working time.
 */
export async function bootDelay(context: RunContext, step: string): Promise<string | undefined> {
  const { journal, name, runtime } = context;
  if (!journal.entries.some((entry) => entry.is === "intent" && entry.verb !== "cordon")) return undefined;
  const reasons = await retryStore(context, () => Promise.all(runtime.guards.map((guard) => guard.delaysBoot?.(name.key))));
  const reason = reasons.find((one) => one !== undefined);
  const last = journal.entries.at(-1);
  if (reason !== undefined && (last?.is !== "waiting" || last.reason !== reason))
    await journal.append({ is: "waiting", step, reason, paused: true });
  return reason;
}

/** Calls `probe` once. Returns what it found, or the error, which means "not yet". */
export async function probeOnce<Result>(
  context: RunContext,
  probe: (signal: AbortSignal) => Promise<Result>,
  timeoutMs: number,
  how?: SlotUse,
): Promise<{ readonly found: Result } | { readonly error: unknown }> {
  try {
    return { found: await inSlot(context, timeoutMs, probe, { ...how, isProbe: true }) };
  } catch (error) {
    if (error instanceof RunEnd || error instanceof RunLostError) throw error;
    return { error };
  }
}

/** Whether an error says that the cluster's API does not answer. */
export const isOutage = (error: unknown): boolean => error instanceof DeviceError && error.code === "LO_CLUSTER_UNREACHABLE";

/**
 * Returns the text of an error that says the cluster is unreachable, if the run has already acted. The run's waits are then paused, because
 * the machine may have returned although that cannot be seen. A run that has not acted yet may simply fail, unless the API is only busy.
 */
export function outage({ journal }: RunContext, error: unknown): string | undefined {
  if (!isOutage(error)) return undefined;
  if (error instanceof BusyError) return explain(error);
  return journal.entries.some(({ is }) => is === "intent" || is === "obliged" || is === "inherited") ? explain(error) : undefined;
}

/** Retries a store request unless its error code is `final`. An unreachable store delays a run but does not make it fail. */
export async function retryStore<Result>(
  context: RunContext,
  ask: () => Promise<Result>,
  final: readonly string[] = ["LO_EVENT_INVALID"],
): Promise<Result> {
  for (let attempt = 0; ; attempt += 1) {
    context.control.boundary();
    try {
      return await ask();
    } catch (error) {
      if (error instanceof LightsoutError && final.includes(error.code)) throw error;
      const pause = backoffMs(200, attempt, 5000);
      context.show({
        status: "waiting",
        reason: `the event store is not responding: ${explain(error)}`,
        nextWake: context.runtime.clock.now() + pause,
      });
      await context.control.wait(pause);
    }
  }
}

/**
 * Retries until `work` succeeds. Unlike `retryStore`, this continues when the run is ended, because the work is needed however the run
 * ends.
 *
 * @param trouble the text that is logged if the first attempt fails
 */
export async function persist<Answer>(context: RunContext, trouble: string, work: () => Promise<Answer>): Promise<Answer> {
  const { clock, log } = context.runtime;
  for (let attempt = 0; ; attempt += 1) {
    if (context.control.signal.aborted) throw new RunLostError(context.name.run);
    try {
      return await work();
    } catch (error) {
      if (context.control.stopping) throw new RunLostError(context.name.run);
      if (attempt === 0) log.note("warn", `run ${context.name.run}: ${trouble} yet: ${explain(error)}`, { run: context.name.run });
      await clock.sleep(backoffMs(500, attempt, 5000), context.control.signal).catch(() => undefined);
    }
  }
}

const maxPauseMs = 120_000;

/**
 * How long a wait pauses before it checks again if nothing wakes it: a tenth of the time it has lasted, at most two minutes. So a change
 * that no event reports is noticed a little late, but a hundred runs that wait for hours send few requests.
 *
 * @param sinceMs when the wait began, on the wall clock
 * @param leastMs the shortest pause
 */
export function pauseOf({ runtime }: Pick<RunContext, "runtime">, sinceMs: number, leastMs: number): number {
  return Math.min(maxPauseMs, Math.max(leastMs, (runtime.clock.now() - sinceMs) / 10));
}
