// Some of the site's files in one child. The child is started again when it ends, and each death is charged to the code that caused it.
import { setTimeout as sleep } from "node:timers/promises";
import { backoffMs, type EventDefinition, explain, humanDuration, LightsoutError, RunLostError, systemClock, withinOr } from "#events";
import { withFrame } from "#events/runtime/run/faults.ts";
import type { SupervisedRun } from "#events/runtime/run/supervised.ts";
import { type Child, type ChildListeners, type Death, startChild } from "./child-process.ts";
import type { Faults } from "./faults.ts";
import type { ChildApi, ChildOptions, Culprit, EventDescription, FunctionDescription } from "./protocol.ts";

export interface GroupSurroundings {
  readonly faults: Faults;
  eventOf(description: EventDescription, file: string): EventDefinition;
  /** Throws if the file is no longer the function that the server knows. */
  checkLoaded(file: string, description: FunctionDescription): void;
  onOutput(line: string): void;
}

export interface LoadedFile {
  readonly api: ChildApi;
  readonly description: FunctionDescription;
  /** The runs whose code is in this child, by id. They are given up when it ends. */
  readonly runs: Map<string, SupervisedRun>;
}

export interface Group {
  /** Starts the child if necessary, and returns why its handshake has failed. After a failure, the group keeps trying by itself. */
  start(): Promise<LightsoutError | undefined>;
  /** Why the last handshake has failed, until one succeeds. */
  startFailure(): LightsoutError | undefined;
  /** Resolves at the first successful handshake. */
  readonly started: Promise<void>;
  /** Returns a child that has imported the file. Throws `LO_FUNCTION` if the file is at fault, and otherwise the `startFailure`. */
  open(file: string): Promise<LoadedFile>;
  /** The error with which a run must fail because it has ended a child. It is returned once. */
  takeBlame(run: string): Error | undefined;
  close(): Promise<void>;
}

/** One child, from its handshake to its end. */
interface Life {
  readonly child: Child;
  readonly loads: Map<string, Promise<LoadedFile>>;
  readonly runs: Map<string, SupervisedRun>;
  /** Files are imported one at a time, so that a death has one suspect. */
  queue: Promise<unknown>;
  importing?: string | undefined;
}

/** How many deaths an import outlasts, and after how many kills from outside a run that was always running is blamed. */
const maxTries = 3;
const maxPauseMs = 60_000;
/** An import gets this much more time than busy code, so that the watchdog comes first. It knows the line. */
const importMarginMs = 3000;

const pauseAfter = (failures: number): number => backoffMs(250, failures, maxPauseMs);

const located = (reason: string, culprit: Culprit | undefined): string =>
  culprit ? `${reason} (at ${culprit.at ?? culprit.file})` : reason;

export function createGroup(options: ChildOptions, { checkLoaded, eventOf, faults, onOutput }: GroupSurroundings): Group {
  const files = new Set<string>();
  const blamed = new Map<string, Error>();
  const closing = new AbortController();
  const started = Promise.withResolvers<void>();
  let life: Promise<Life | LightsoutError> | undefined;
  let failedStarts: { readonly count: number; readonly error: LightsoutError } | undefined;
  let paused: Promise<unknown> = Promise.resolve();
  let unexplained = { count: 0, at: 0, run: undefined as string | undefined, ofRun: 0 };

  /** Charges a death, and returns how long to wait before the next start. */
  function charge({ importing, runs }: Life, { culprit, isExternal, reason }: Death): number {
    const run = culprit?.run !== undefined && runs.has(culprit.run) ? culprit.run : undefined;
    const ofRun = run !== undefined && run === unexplained.run ? unexplained.ofRun + 1 : 1;
    if (!culprit || (isExternal && ofRun < maxTries)) {
      const count = performance.now() - unexplained.at < 2 * maxPauseMs ? unexplained.count + 1 : 1;
      unexplained = { count, at: performance.now(), run, ofRun };
      faults.noteError("", `${reason}. Lightsout starts it again, and their open runs continue`);
      return pauseAfter(count);
    }
    if (run !== undefined) blamed.set(run, withFrame(Object.assign(new Error(reason), { stack: "" }), culprit.at));
    if (culprit.file === importing && run === undefined)
      faults.disableImport(importing, located(`while it was imported, ${reason}`, culprit));
    else faults.noteDeath(culprit.file, located(reason, culprit), run !== undefined);
    return 0;
  }

  function restartAfter(ms: number): void {
    life = undefined;
    paused = sleep(ms, undefined, { signal: closing.signal }).catch(() => undefined);
    // Without waiting for an event, because a file may start timers when it is imported.
    void paused.then(() => (closing.signal.aborted ? undefined : currentLife()));
  }

  function currentLife(): Promise<Life | LightsoutError> {
    life ??= startLife();
    return life;
  }

  async function startLife(): Promise<Life | LightsoutError> {
    const listeners: ChildListeners = {
      eventOf,
      onOutput,
      onStray: (culprit, reason) => faults.noteError(culprit?.file ?? "", located(reason, culprit), culprit?.run),
      onDeath(death) {
        restartAfter(charge(own, death));
        for (const run of own.runs.values()) run.drop();
      },
    };
    const child = await startChild(options, listeners, closing.signal);
    if (child instanceof LightsoutError) {
      failedStarts = { count: (failedStarts?.count ?? 0) + 1, error: child };
      restartAfter(pauseAfter(failedStarts.count));
      return child;
    }
    failedStarts = undefined;
    started.resolve();
    const own: Life = { child, loads: new Map(), runs: new Map(), queue: Promise.resolve() };
    for (const file of files) if (faults.of(file)?.is !== "disabled") load(own, file).catch(() => undefined);
    return own;
  }

  async function importFile(own: Life, file: string): Promise<LoadedFile> {
    const { api } = own.child;
    own.importing = file;
    try {
      const description = await withinOr(systemClock, options.busyMs + importMarginMs, api.load(file), undefined);
      if (!description) {
        const reason = `${file}: its import did not end within ${humanDuration(options.busyMs)} (functionLimits.busy)`;
        // A file that has loaded before may only be waiting for another function's work.
        if (!files.has(file)) faults.disableImport(file, reason);
        throw new LightsoutError("LO_FUNCTION", reason, { hint: "Move slow work from the top of the file into a step" });
      }
      checkLoaded(file, description);
      files.add(file);
      faults.noteLoaded(file);
      return { api, description, runs: own.runs };
    } catch (error) {
      if (!(error instanceof RunLostError)) faults.noteNotLoaded(file, explain(error));
      throw error;
    } finally {
      own.importing = undefined;
    }
  }

  function load(own: Life, file: string): Promise<LoadedFile> {
    const known = own.loads.get(file);
    if (known) return known;
    const loading = own.queue.then(() => importFile(own, file));
    own.loads.set(file, loading);
    // The next run tries again.
    own.queue = loading.catch(() => own.loads.delete(file));
    return loading;
  }

  return {
    start: () => currentLife().then(() => failedStarts?.error),
    startFailure: () => failedStarts?.error,
    started: started.promise,
    async open(file) {
      for (let tries = 1; ; tries += 1) {
        if (failedStarts) throw failedStarts.error;
        await paused;
        const fault = faults.of(file);
        if (fault?.isAtImport) throw new LightsoutError("LO_FUNCTION", fault.reason, { hint: "Correct the file" });
        if (closing.signal.aborted) throw new RunLostError("", "the site's functions have been closed");
        const own = await currentLife();
        if (own instanceof LightsoutError) throw own;
        try {
          return await load(own, file);
        } catch (error) {
          if (!(error instanceof RunLostError)) throw error;
          if (tries < maxTries) continue;
          const reason = `${file}: cannot be loaded, because ${error.message}`;
          faults.noteNotLoaded(file, reason);
          throw new LightsoutError("LO_FUNCTION", reason, { hint: "Check the log, and the host's free memory" });
        }
      }
    },
    takeBlame(run) {
      const error = blamed.get(run);
      blamed.delete(run);
      return error;
    },
    async close() {
      closing.abort();
      const own = await life;
      if (!(own instanceof LightsoutError)) await own?.child.close();
    },
  };
}
