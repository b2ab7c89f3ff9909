// What a controller can wait for instead of polling, and the wrapper that lets it rest in between.

import type { FleetPicture } from "../../state/fleet-picture.ts";
import type { Bucket, EventStore } from "../../store/store.ts";
import { isHeartbeat } from "../../store/typed-records.ts";
import type { Clock } from "../../util/clock.ts";
import type { Controller, ControllerContext, Release, Round } from "./controller.ts";

/** Subscribes to something that a controller reads. A notification is only a hint, and may be lost. */
export type Input = (onChange: () => void) => Release | Promise<Release>;

/**
 * The pause of a controller that has nothing to do, which is what a lost notification costs. A broken round is listed six minutes after it
 * began, so every broken controller is listed within 15.
 */
export const resyncMs = 8 * 60_000;

/** Rules such as "silent for ten minutes" and readings that confirm a change all come due within this time after it. */
const settleMs = 15 * 60_000;
/** One cause often changes several inputs, one after the other. */
const gatherMs = 1000;

/** The records of some buckets: all of them, or those whose key matches. */
export type RecordFilter = Readonly<Partial<Record<Bucket, true | ((key: string) => boolean)>>>;

/** Changes of records in the fleet picture. */
export const recordChanges =
  (picture: Pick<FleetPicture, "onChange">, filter: RecordFilter): Input =>
  (onChange) =>
    picture.onChange((bucket, key) => {
      const matches = filter[bucket];
      if (matches === true || matches?.(key)) onChange();
    });

/** Lets any number of subscribers share one subscription to each source. */
export function shareSubscription<Source extends object, Value>(
  subscribe: (source: Source, notify: (value: Value) => void) => Promise<Release>,
): (source: Source, listener: (value: Value) => void) => Promise<Release> {
  interface Shared {
    readonly listeners: Set<(value: Value) => void>;
    readonly opened: Promise<Release>;
  }
  const all = new WeakMap<Source, Shared>();
  return async (source, listener) => {
    const listeners = all.get(source)?.listeners ?? new Set();
    const own = (value: Value): void => listener(value);
    listeners.add(own);
    const notify = (value: Value): void => {
      for (const one of listeners) one(value);
    };
    const shared = all.get(source) ?? { listeners, opened: subscribe(source, notify) };
    all.set(source, shared);
    const leave = (): boolean => listeners.delete(own) && listeners.size === 0 && all.delete(source);
    try {
      const close = await shared.opened;
      return () => leave() && close();
    } catch (error) {
      leave();
      throw error;
    }
  };
}

const followEvents = shareSubscription<EventStore, unknown>(async ({ log }, notify) =>
  log.follow("events", ">", await log.position("events"), notify),
);

/** Every new event. That includes the end of every run, also of one that was never in the index of open runs. */
const newEvents =
  (store: EventStore): Input =>
  (onChange) =>
    followEvents(store, onChange);

/** Every new event, and every record of the fleet that is no heartbeat. For controllers that derive their result from most of the store. */
export const storeChanges = ({ picture, store }: { readonly picture: FleetPicture; readonly store: EventStore }): Input[] => [
  newEvents(store),
  recordChanges(picture, {
    claims: true,
    ledger: true,
    incidents: true,
    reservations: true,
    runs: true,
    settings: true,
    attention: true,
    seen: (key) => !isHeartbeat("seen", key),
  }),
];

/** Subscribes to all inputs, or to none if one of them fails. */
export async function watchAll(inputs: readonly Input[], onChange: () => void): Promise<Release> {
  const releases: Release[] = [];
  const release = (): Promise<unknown> => Promise.all(releases.map((one) => one()));
  try {
    for (const input of inputs) releases.push(await input(onChange));
  } catch (error) {
    await release();
    throw error;
  }
  return release;
}

/** Remembers whether something has changed so recently that time alone can still change what follows from it. */
export interface Settling {
  noteChange(): void;
  isSettled(): boolean;
  /** Call this when the result has been derived from the inputs again. */
  noteResult(): void;
  /** For how long the last result stays current if nothing changes. 0 if it must be derived again. */
  currentForMs(): number;
}

/** The start counts as a change. */
export function createSettling(clock: Clock): Settling {
  let changedAt: number | undefined;
  let resultAt = Number.NEGATIVE_INFINITY;
  const isSettled = (): boolean => {
    changedAt ??= clock.mono();
    return clock.mono() - changedAt >= settleMs;
  };
  return {
    isSettled,
    noteChange(): void {
      changedAt = clock.mono();
    },
    noteResult(): void {
      resultAt = clock.mono();
    },
    currentForMs: () => (isSettled() ? Math.max(0, resultAt + resyncMs - clock.mono()) : 0),
  };
}

/** What ends the rest of a controller. */
export interface Rest {
  readonly clock: Clock;
  readonly inputs: readonly Input[];
  /** Its result depends on how long a state has lasted, so it keeps its pace for 15 minutes after each change. */
  readonly settles?: true;
}

/**
 * Lets a controller rest. A round that has nothing left to do returns more than `everyMs`: the time until its next deadline, or `resyncMs`.
 * A change of an input ends that pause. While changes keep coming, rounds are `everyMs` apart, so a busy fleet costs no more than polling.
 */
export function withRest<Given extends Controller>({ clock, inputs, settles }: Rest, controller: Given): Given {
  const { everyMs, watch } = controller;
  const settling = settles && createSettling(clock);
  let hasChanged = false;
  let isResting = false;
  let beganAt = 0;
  return {
    gatherMs,
    ...controller,
    watch: (context: ControllerContext): Promise<Release> =>
      watchAll(watch ? [...inputs, () => watch(context)] : inputs, () => {
        hasChanged = true;
        settling?.noteChange();
        if (!isResting) return;
        isResting = false;
        clock.sleep(beganAt + everyMs - clock.mono(), context.signal).then(context.wake, () => undefined);
      }),
    async reconcile(round: Round): Promise<number | undefined> {
      hasChanged = false;
      isResting = false;
      beganAt = clock.mono();
      const isSettled = settling?.isSettled() ?? true;
      const nextMs = (await controller.reconcile(round)) ?? undefined;
      if (nextMs === undefined || nextMs <= everyMs) return nextMs;
      if (hasChanged || !isSettled) return everyMs;
      isResting = true;
      return Math.min(nextMs, resyncMs);
    },
  };
}
