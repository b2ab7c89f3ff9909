import type { ProblemSource } from "../../problems/problem.ts";
import type { Stop } from "../../store/store.ts";
import { backoffMs } from "../../util/backoff.ts";
import type { Clock } from "../../util/clock.ts";
import { explain } from "../../util/errors.ts";
import { createPause, forEachConcurrently, jittered } from "../../util/loops.ts";
import { onClock } from "../../util/time-limits.ts";
import type { RuntimeContext } from "../context.ts";
import { createControl } from "../control.ts";
import { type Attempt, type ControllerHealth, createMonitor, registerController } from "./health.ts";
import { isLeader } from "./leader.ts";

/** Ends what `watch` or `lead` has started. */
export type Release = () => unknown;

/** A watch loop as a record. It neither catches nor logs its own failures: `runController` does. */
export interface Controller {
  /** Names its metrics and its problem, so it never changes. */
  readonly name: string;
  /** Completes the sentence "Lightsout cannot ...". */
  readonly task: string;
  /** Its problem while it is broken. Default: `controller/<name>`. */
  readonly listedAs?: ControllerHealth["listedAs"];
  /** Which instances reconcile. With `share` all do, each for its machines (`shareOf`). Two leaders can overlap for a moment. */
  readonly runsOn: "leader" | "share" | "all";
  /** Machines are unprotected while it fails, so its problem is urgent. */
  readonly isCritical?: boolean;
  /** The pause after a round that returns no other. */
  readonly everyMs: number;
  /** Counts `everyMs` from the start of a round, with some jitter, so that instances do not all ask at once. */
  readonly isJittered?: boolean;
  /** The pause before the first round. Default: none. */
  readonly firstAfterMs?: number;
  /** A fixed pause after a failed round, instead of the backoff. */
  readonly retryMs?: number;
  /** How long to wait after a wake-up, because many changes come at once. */
  readonly gatherMs?: number;
  /** The part of each pause that no wake-up shortens. */
  minPauseMs?(tookMs: number): number;
  /** The longest time between two checks of leadership. Default: it is checked before each round. */
  leaderCheckMs?(): number;
  /** The leader keeps reconciling while the store cannot confirm its leadership. */
  readonly worksWithoutStore?: boolean;
  /** Subscribes to whatever wakes it, on every instance. Retried if it rejects. */
  watch?(context: ControllerContext): Release | Promise<Release>;
  /** Called when this instance becomes the leader. The result is called when that ends. */
  lead?(context: ControllerContext): Release;
  /** Does one round, and may return the milliseconds until the next. */
  reconcile(round: Round): Promise<number | undefined> | Promise<void>;
  /** Whether an error is another system's outage that has its own problem. It is logged and retried, but not listed again. */
  isOutage?(error: unknown): boolean;
  /** What needs a person now. Only the leader's is called. */
  readonly problems?: ProblemSource;
}

/** What the runner offers to a controller. */
export interface ControllerContext {
  /** Aborts when the controller stops. That of a round also aborts when work hangs. */
  readonly signal: AbortSignal;
  /** Starts the next round early. */
  wake(): void;
  /**
   * Monitors work outside the round's own result, and resolves to `undefined` if it fails or hangs. A failure counts until work with the
   * same key succeeds, or is not retried for five minutes. Stopping waits for the work.
   */
  track<Result>(key: string, work: (signal: AbortSignal) => Promise<Result>): Promise<Result | undefined>;
}

/** One call of `reconcile`. */
export interface Round extends ControllerContext {
  /** Shows that a long round does not hang. */
  progress(): void;
  /** Counts the round as failed, although it goes on. */
  fail(error: unknown): void;
  /** Calls `work` for every item, `atOnce` at a time. Each is progress. If one rejects, the round goes on, but counts as failed. */
  each<Item>(items: readonly Item[], atOnce: number, work: (item: Item) => Promise<unknown>): Promise<void>;
}

/** Stops the controller when it is called. */
export interface RunningController extends Stop {
  /** Resolves after the first attempt at `watch`. */
  readonly started: Promise<unknown>;
  /** The controller's `problems`, monitored like its rounds. */
  readonly problems: ProblemSource | undefined;
  health(): ControllerHealth;
}

/** Without `store` and `worker`, a controller belongs to no instance and always leads. */
export type ControllerRuntime = Pick<RuntimeContext, "clock"> &
  Partial<Pick<RuntimeContext, "store" | "worker">> & { readonly log: Pick<RuntimeContext["log"], "note"> };

const roundKey = "round";
const fewItems = 25;
const maxRetryMs = 60_000;
/** Shorter than a round's limit, because the attention list waits for the answer. */
const problemsLimitMinutes = 1;

const firstStandbyMs = 1000;

/** The interval, doubled after the second and the third failure in a row. */
const pauseAfterFailures = ({ everyMs, retryMs }: Controller, failures: number): number =>
  retryMs ?? backoffMs(everyMs, Math.min(failures - 1, 2), maxRetryMs);

/** Runs a controller until it is stopped. A round that fails is retried. One that hangs is aborted, left behind and retried. */
export function runController(runtime: ControllerRuntime, controller: Controller): RunningController {
  const { clock } = runtime;
  const control = createControl(clock);
  const monitor = createMonitor(runtime, controller);
  let isWoken = false;
  const context: ControllerContext = {
    signal: onClock(clock, control.signal),
    wake(): void {
      isWoken = true;
      control.wake();
    },
    track: (key, work) => monitor.run(key, ({ signal }) => work(onClock(clock, signal))).catch(() => undefined),
  };
  const hooks = createHooks(runtime, controller, context);
  const sleep = (ms: number): Promise<void> => clock.sleep(ms, control.signal).catch(() => undefined);
  const started = controller.watch ? context.track(roundKey, hooks.watch) : undefined;
  const createdAt = clock.mono();
  let failures = 0;

  /** Returns the pause until the next round. */
  const reconcile = async (attempt: Attempt): Promise<number> => {
    if (!hooks.isWatching()) await hooks.watch();
    const mayRun = controller.runsOn !== "leader" || (await hooks.checkLeadership());
    // After a reload, the previous instance leads for a moment longer. So a new controller checks again soon, and then less often.
    if (!mayRun) return Math.min(controller.everyMs, Math.max(firstStandbyMs, clock.mono() - createdAt));
    if (attempt.signal.aborted) return controller.everyMs;
    const began = clock.mono();
    const nextMs = await controller.reconcile(roundOf(context, attempt, clock));
    return nextMs ?? (controller.isJittered ? jittered(controller.everyMs)(clock.mono() - began) : controller.everyMs);
  };

  /** Waits for `ms`, a wake-up, or a change of leadership. */
  const wait = async (ms: number): Promise<void> => {
    const wasStandby = hooks.isStandby();
    for (let leftMs = ms; !control.ended; ) {
      const stepMs = Math.min(leftMs, controller.leaderCheckMs?.() ?? leftMs);
      await control.wait(stepMs);
      leftMs -= stepMs;
      if (isWoken || leftMs <= 0 || control.ended) return;
      await context.track("leadership", hooks.checkLeadership);
      if (hooks.isStandby() !== wasStandby) return;
    }
  };

  const loop = async (): Promise<void> => {
    if (started) await started;
    if (controller.firstAfterMs) await wait(controller.firstAfterMs);
    while (!control.ended) {
      const began = clock.mono();
      isWoken = false;
      // The monitor records and logs an error.
      let nextMs = await monitor.run(roundKey, reconcile).catch(() => undefined);
      if (nextMs === undefined || monitor.hasFailed(roundKey)) {
        failures += 1;
        nextMs = Math.min(nextMs ?? maxRetryMs, pauseAfterFailures(controller, failures));
      } else {
        failures = 0;
        if (!hooks.isStandby()) monitor.noteSuccess();
      }
      const minPauseMs = controller.minPauseMs?.(clock.mono() - began) ?? 0;
      if (minPauseMs > 0) await sleep(minPauseMs);
      await wait(nextMs - minPauseMs);
      if (isWoken && controller.gatherMs) await sleep(controller.gatherMs);
    }
  };

  const health = (): ControllerHealth => monitor.health(hooks.isStandby());
  const unregister = registerController(runtime, health, monitor.tick);
  const looping = loop();
  const stop = async (): Promise<void> => {
    control.end({ kind: "stopped" });
    control.abort.abort();
    monitor.abort();
    await Promise.all([looping, context.track("stop", hooks.release)]);
    await monitor.idle();
    unregister();
  };
  const { problems } = controller;
  return Object.assign(stop, {
    started: Promise.resolve(started),
    problems:
      problems && ((): ReturnType<ProblemSource> => monitor.run("problems", () => problems(), problemsLimitMinutes).catch(throwRecorded)),
    health,
  });
}

/** A failure of `problems` that already counts against its own controller. */
export class RecordedError extends Error {}

function throwRecorded(cause: unknown): never {
  throw new RecordedError(explain(cause), { cause });
}

function roundOf({ track, wake }: ControllerContext, { fail, progress, signal }: Attempt, clock: Clock): Round {
  const each: Round["each"] = async (items, atOnce, work) => {
    // Work that needs no I/O would otherwise block timers and sockets until all items are done.
    const pause = items.length > fewItems ? createPause(clock) : undefined;
    const attempt = async (item: (typeof items)[number]): Promise<void> => {
      try {
        await work(item);
      } catch (error) {
        fail(error);
      }
      progress();
      if (pause) await pause();
    };
    await forEachConcurrently(items, atOnce, attempt, signal);
  };
  return { signal: onClock(clock, signal), wake, track, progress, fail, each };
}

/** Starts and ends a controller's `watch` and `lead`. */
interface Hooks {
  watch(): Promise<void>;
  isWatching(): boolean;
  /** Returns whether this instance leads. While the store does not answer, nothing changes. */
  checkLeadership(): Promise<boolean>;
  isStandby(): boolean;
  release(): Promise<unknown>;
}

function createHooks({ store, worker }: ControllerRuntime, controller: Controller, context: ControllerContext): Hooks {
  let unwatch: Release | undefined;
  let term: { readonly end: Release | undefined } | undefined;
  const endTerm = async (): Promise<void> => {
    const ended = term;
    term = undefined;
    await ended?.end?.();
  };
  return {
    async watch(): Promise<void> {
      const release = await controller.watch?.(context);
      // The controller may have stopped, or repeated an attempt that hung.
      if (unwatch || context.signal.aborted) await release?.();
      else unwatch = release;
    },
    isWatching: () => unwatch !== undefined || !controller.watch,
    async checkLeadership(): Promise<boolean> {
      let leads = true;
      try {
        if (store && worker) leads = await isLeader({ store, worker });
      } catch (error) {
        if (!term || !controller.worksWithoutStore) throw error;
      }
      if (leads && !context.signal.aborted) term ??= { end: controller.lead?.(context) };
      else if (term) await endTerm();
      return leads;
    },
    isStandby: () => controller.runsOn === "leader" && !term,
    release(): Promise<unknown> {
      const release = unwatch;
      unwatch = undefined;
      return Promise.all([endTerm(), release?.()]);
    },
  };
}
