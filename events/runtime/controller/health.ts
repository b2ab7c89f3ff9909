import type { Problem } from "../../problems/problem.ts";
import { type Clock, createSharedTimer, type SharedTimer } from "../../util/clock.ts";
import { minuteMs } from "../../util/duration.ts";
import { explain, LightsoutError } from "../../util/errors.ts";
import type { RuntimeContext, RuntimeLog } from "../context.ts";

/** How one controller of this instance is doing. Times are milliseconds since the epoch. */
export interface ControllerHealth {
  readonly name: string;
  /** Completes the sentence "Lightsout cannot ...". */
  readonly task: string;
  readonly isCritical: boolean;
  readonly listedAs?: Pick<Problem, "kind" | "subject"> | undefined;
  /** `standby`: another instance leads. `retrying`: a recent failure, or another system's outage. `failing` and `hung` are problems. */
  readonly state: "ok" | "standby" | "retrying" | "failing" | "hung";
  readonly lastSuccessAt?: number | undefined;
  /** The last error, when the failures began, and how long ago the last one was. */
  readonly failure?: { readonly why: string; readonly since: number; readonly agoMs: number } | undefined;
}

/** Whether a controller's state is a problem. */
export const isBroken = ({ state }: Pick<ControllerHealth, "state">): boolean => state === "failing" || state === "hung";

/** Failures for this long are a problem, and so is work without progress. Counted in timer ticks, so a paused process adds no time. */
const limitMinutes = 5;

interface Registry {
  readonly controllers: Set<() => ControllerHealth>;
  timer?: SharedTimer;
  realGraceMs?: number;
}

type Instance = Partial<Pick<RuntimeContext, "worker">>;

/** By instance. Not a field of `RuntimeContext`, because that type is public. */
const registries = new WeakMap<RuntimeContext["worker"], Registry>();

function registryOf({ worker }: Instance): Registry {
  const registry = (worker && registries.get(worker)) ?? { controllers: new Set() };
  if (worker) registries.set(worker, registry);
  return registry;
}

/** The health of all controllers of an instance. It is read from memory, and needs neither the store nor any controller. */
export const controllerHealth = (instance: Instance): ControllerHealth[] =>
  Array.from(registryOf(instance).controllers, (health) => health());

/** Adds a controller to an instance's health, and calls `tick` every minute. Returns a function that ends both. */
export function registerController(
  instance: Instance & { readonly clock: Clock },
  health: () => ControllerHealth,
  tick?: () => void,
): () => void {
  const registry = registryOf(instance);
  registry.controllers.add(health);
  registry.timer ??= createSharedTimer(instance.clock, minuteMs);
  const leave = tick && registry.timer.join(tick);
  return () => {
    registry.controllers.delete(health);
    leave?.();
  };
}

/** For the lab, whose clock is fast while its devices time out in real time: work gets another real minute before it counts as hung. */
export function allowForRealTimeouts(instance: Instance): void {
  registryOf(instance).realGraceMs = minuteMs;
}

/** One piece of monitored work. */
export interface Attempt {
  readonly signal: AbortSignal;
  progress(): void;
  /** Records a failure, although the work goes on. */
  fail(error: unknown): void;
}

/** Records and logs the failures of one controller, and ends work that hangs. */
interface Monitor {
  /** Rejects if `work` does, or makes no progress for `limit` minutes. A success ends the failures of its key. */
  run<Result>(key: string, work: (attempt: Attempt) => Promise<Result>, limit?: number): Promise<Result>;
  /** Notes the end of a round, which is a success unless some work is failing. */
  noteSuccess(): void;
  hasFailed(key: string): boolean;
  tick(): void;
  /** Aborts all work, because the controller stops. */
  abort(): void;
  /** Resolves when all work has ended or was left behind. */
  idle(): Promise<void>;
  health(isStandby: boolean): ControllerHealth;
}

interface Active {
  readonly key: string;
  readonly limit: number;
  progressMinute: number;
  /** When it passed its limit, in real time. */
  overdueAt?: number | undefined;
  reject(error: unknown): void;
}

/** The unbroken failures of one key. */
interface Streak {
  readonly state: "retrying" | "failing" | "hung";
  readonly why: string;
  readonly since: number;
  readonly firstMinute: number;
  readonly lastMinute: number;
  readonly lastMono: number;
}

interface Monitored extends Pick<ControllerHealth, "listedAs" | "name" | "task"> {
  readonly isCritical?: boolean;
  isOutage?(error: unknown): boolean;
}

/** Creates the monitor of a controller. */
export function createMonitor(
  instance: Instance & { readonly clock: Clock; readonly log: Pick<RuntimeLog, "note"> },
  { isCritical = false, isOutage, name, listedAs, task }: Monitored,
): Monitor {
  const { clock, log } = instance;
  const active = new Set<Active>();
  const streaks = new Map<string, Streak>();
  let abort = new AbortController();
  let minute = 0;
  let lastSuccessAt: number | undefined;
  let logged: { readonly why: string; readonly minute: number } | undefined;
  const onIdle: (() => void)[] = [];

  const record = (key: string, error: unknown, isHung: boolean): void => {
    const why = explain(error);
    const before = streaks.get(key);
    const firstMinute = isOutage?.(error) ? minute : (before?.firstMinute ?? minute);
    const lasting = minute - firstMinute >= limitMinutes ? "failing" : "retrying";
    const since = before?.since ?? clock.now();
    streaks.set(key, { state: isHung ? "hung" : lasting, why, since, firstMinute, lastMinute: minute, lastMono: clock.mono() });
    // Thousands of machines may each fail with their own message.
    if (why === before?.why || why === logged?.why || minute === logged?.minute) return;
    logged = { why, minute };
    log.note("warn", `cannot ${task}: ${why}`, { controller: name });
  };
  const clear = (key: string): void => {
    if (!streaks.delete(key) || streaks.size > 0) return;
    logged = undefined;
    log.note("info", `the ${name} controller has recovered`, { controller: name });
  };
  const end = (work: Active): void => {
    active.delete(work);
    if (active.size === 0 && onIdle.length > 0) for (const resolve of onIdle.splice(0)) resolve();
  };

  const run: Monitor["run"] = (key, work, limit = limitMinutes) =>
    new Promise((resolve, reject) => {
      const { signal } = abort;
      const own: Active = { key, limit, progressMinute: minute, reject };
      let hasFailed = false;
      const fail = (error: unknown): void => {
        hasFailed = true;
        if (!signal.aborted) record(key, error, false);
      };
      const progress = (): void => {
        own.progressMinute = minute;
        own.overdueAt = undefined;
      };
      const settle = async (): Promise<void> => {
        try {
          resolve(await work({ signal, progress, fail }));
          if (!hasFailed && streaks.size > 0 && !signal.aborted) clear(key);
        } catch (error) {
          fail(error);
          reject(error);
        }
        end(own);
      };
      active.add(own);
      void settle();
    });

  const endHungWork = (): void => {
    const isStopping = abort.signal.aborted;
    const { realGraceMs = 0 } = registryOf(instance);
    const hung = [...active].filter((work) => {
      if (minute - work.progressMinute <= (isStopping ? 1 : work.limit)) return false;
      work.overdueAt ??= performance.now();
      return performance.now() - work.overdueAt >= realGraceMs;
    });
    for (const work of hung) {
      const error = new LightsoutError("LO_CONTROLLER_HUNG", `no progress for over ${isStopping ? 1 : work.limit}m (${work.key})`);
      record(work.key, error, true);
      work.reject(error);
      end(work);
    }
    if (hung.length === 0 || isStopping) return;
    // All work shares one signal, because a signal costs more than most rounds do.
    const used = abort;
    abort = new AbortController();
    used.abort();
  };

  return {
    run,
    hasFailed: (key) => streaks.has(key),
    noteSuccess(): void {
      if (streaks.size === 0) lastSuccessAt = clock.now();
    },
    tick(): void {
      minute += 1;
      if (active.size > 0) endHungWork();
      if (streaks.size === 0) return;
      const retried = new Set(Array.from(active, ({ key }) => key));
      for (const [key, { lastMinute }] of streaks) if (minute - lastMinute > limitMinutes && !retried.has(key)) clear(key);
    },
    abort: () => abort.abort(),
    idle: () => new Promise((resolve) => (active.size === 0 ? resolve() : onIdle.push(resolve))),
    health(isStandby: boolean): ControllerHealth {
      const all = streaks.size > 0 ? [...streaks.values()] : undefined;
      const worst = all?.find(({ state }) => state !== "retrying") ?? all?.[0];
      const failure = worst && { why: worst.why, since: worst.since, agoMs: clock.mono() - worst.lastMono };
      return { name, task, isCritical, listedAs, state: worst?.state ?? (isStandby ? "standby" : "ok"), lastSuccessAt, failure };
    },
  };
}
