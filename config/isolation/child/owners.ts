// Knows whose code is running in the child: every timer, socket and promise belongs to the run or the file that created it.
import { AsyncLocalStorage, createHook, executionAsyncResource } from "node:async_hooks";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { explain, LightsoutError, RunLostError } from "#events";
import { RunEnd } from "#events/runtime/control.ts";
import { siteLocationOf, withFrame } from "#events/runtime/run/faults.ts";
import type { Within } from "../bridge.ts";
import type { Culprit, Note } from "../protocol.ts";
import type { Watchdog } from "./watchdog.ts";

/** A run, or the code of a file outside any run. */
export interface Owner extends Culprit {
  at?: string | undefined;
  /** The timeout of its open step. */
  allowedMs?: number;
  /** Set while it is a run that can still fail. */
  fail?: ((error: unknown) => void) | undefined;
  /** It is a run that has failed or was given up. Its code may go on, but its ports refuse every call. */
  isStopped?: boolean;
  /** How many of its calls of the server are open, and may be. */
  readonly calls: { open: number; readonly max: number };
  /** What it has started and may not have awaited. Only runs have this. */
  resources?: Resource[] | undefined;
}

export interface Owners {
  within<Value>(owner: Owner, work: () => Value): Value;
  /** Returns a function that runs work for the present owner, or for its caller if there is none. */
  captureOwner(): Within;
  /** Like `captureOwner`, and also restores every `AsyncLocalStorage`, as a callback in one process would see it. */
  capture(): Within;
  /** Says that the owner's step or timeout has changed. */
  update(owner: Owner): void;
  limitCalls(call: () => unknown): unknown;
  /** Fails the run that caused an error that nothing caught, or else reports the error. */
  stray(error: unknown, how?: string, promise?: Promise<unknown>): void;
  /** Waits a moment for what a run has started without awaiting it, so that an error of that work still fails the run. */
  linger(owner: Owner): Promise<void>;
}

const ownerKey = Symbol("owner");
const isTurnKey = Symbol("isTurn");
const hasFiredKey = Symbol("hasFired");

interface Resource {
  [ownerKey]?: Owner | undefined;
  [isTurnKey]?: boolean;
  [hasFiredKey]?: boolean;
  readonly hasRef?: () => boolean | undefined;
  readonly _destroyed?: boolean;
}

/** These run within a turn of the event loop, so an endless chain of them blocks it. */
const microtasks: ReadonlySet<string> = new Set(["PROMISE", "TickObject", "Microtask"]);
/** The resources of which it is known whether they are still at work. */
const awaitable: ReadonlySet<string> = new Set(["Timeout", "Immediate", "TCPWRAP", "PROCESSWRAP", "GETADDRINFOREQWRAP", "FSREQPROMISE"]);
const isAtWork = (resource: Resource): boolean =>
  resource.hasRef ? !resource._destroyed && resource.hasRef() === true : !resource[hasFiredKey];

const lingerMs = 1000;
/** Equal errors are reported once in this time, because a timer may throw many times a second. */
const repeatMs = 60_000;

export function createOwners(watchdog: Watchdog, send: (note: Note) => void): Owners {
  let current: Owner | undefined;
  let announced: Owner | undefined;
  const reported = new Map<string, number>();
  const culpritOf = ({ at, file, run }: Owner): Culprit => ({ file, run, at });

  const announce = (owner: Owner): void => {
    announced = owner;
    watchdog.allow(owner.allowedMs ?? 0);
    send({ is: "running", culprit: culpritOf(owner), memoryBytes: process.memoryUsage.rss() });
  };
  const enter = (owner: Owner | undefined): void => {
    current = owner;
    if (owner && owner !== announced) announce(owner);
  };
  const within = <Value>(owner: Owner | undefined, work: () => Value): Value => {
    const before = current;
    enter(owner);
    try {
      return work();
    } finally {
      enter(before);
    }
  };

  createHook({
    init(_id, type, _trigger, resource: Resource) {
      resource[ownerKey] = current;
      if (microtasks.has(type)) return;
      resource[isTurnKey] = true;
      if (!current?.resources || !awaitable.has(type)) return;
      // Not this resource, which is still being built.
      if (current.resources.length % 256 === 255) current.resources = current.resources.filter(isAtWork);
      current.resources.push(resource);
    },
    before() {
      const resource: Resource = executionAsyncResource();
      if (resource[isTurnKey]) {
        resource[hasFiredKey] = true;
        watchdog.beat();
      }
      enter(resource[ownerKey]);
    },
  }).enable();

  const captureOwner = (): Within => {
    const owner = current;
    return (work) => within(owner ?? current, work);
  };

  return {
    within,
    captureOwner,
    capture() {
      const asOwner = captureOwner();
      const withStorages = AsyncLocalStorage.snapshot();
      // Entering the snapshot changes the owner, so the outer call restores the present one.
      return (work) => within(current, () => withStorages(() => asOwner(work)));
    },
    update: announce,
    limitCalls(call) {
      if (!current) return call();
      const { calls, isStopped } = current;
      if (isStopped)
        throw new LightsoutError("LO_RUN_ENDED", "the run has ended, so its steps and ports can no longer be used", {
          hint: "Use the ports that each run is given, and do not keep them for later runs",
        });
      if (calls.open >= calls.max)
        throw new LightsoutError("LO_FUNCTION", `${calls.max} calls of ports are open at once`, { hint: "Await each call" });
      const result = call();
      if (!(result instanceof Promise)) return result;
      calls.open += 1;
      return result.finally(() => {
        calls.open -= 1;
      });
    },
    stray(thrown, how, promise) {
      const owner = (promise as Resource | undefined)?.[ownerKey] ?? current;
      // The run's end is known already.
      if (owner?.isStopped || thrown instanceof RunEnd || thrown instanceof RunLostError) return;
      const at = siteLocationOf(thrown, owner?.file) ?? owner?.at;
      const reason = how ? `${how}: ${explain(thrown)}` : explain(thrown);
      if (owner?.fail) return owner.fail(withFrame(Object.assign(new Error(reason), { stack: "" }), at));
      const key = `${owner?.file} ${at}`;
      if (performance.now() - (reported.get(key) ?? -repeatMs) < repeatMs) return;
      reported.set(key, performance.now());
      send({ is: "stray", culprit: owner && { ...culpritOf(owner), at }, reason });
    },
    async linger(owner) {
      const end = performance.now() + lingerMs;
      await within(undefined, nextTurn);
      while (!owner.isStopped && performance.now() < end && owner.resources?.some(isAtWork)) await within(undefined, () => sleep(10));
    },
  };
}
