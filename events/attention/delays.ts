// How long each problem has lasted. A worker measures that on its monotonic clock. The store keeps when each pending problem began, so that
// a reload, a restart or a new leader continues the delay.
import { traitsOf } from "../problems/kinds.ts";
import type { RuntimeContext } from "../runtime/context.ts";
import { singleRecord } from "../store/typed-records.ts";

/** Something that is listed only after it has lasted for `afterMs`. */
interface Delayed {
  readonly afterMs?: number;
  readonly kind?: string | undefined;
  readonly machines?: readonly string[] | undefined;
}

/** What has lasted long enough, and what has not. */
export type ByDelay<Item> = Readonly<Record<"due" | "pending", readonly Item[]>>;

/** Knows how long each problem has lasted. */
export interface Delays {
  /** Begins an update. Entries that are listed already are not delayed again. */
  begin(listed: ReadonlySet<string>): Promise<void>;
  /** Takes all that one source reports now. The delay of anything else from this source starts again when it returns. */
  split<Item extends Delayed>(source: string, items: readonly Item[], idOf: (item: Item) => string): ByDelay<Item>;
  /** Stores the delays that began or ended. Returns the milliseconds until the next pending problem is due, or infinity. */
  finish(): Promise<number>;
}

/** A stored delay, in wall clock milliseconds. After `expires`, nobody has watched the problem for too long to say that it has lasted. */
interface StoredDelay {
  readonly id: string;
  readonly since: number;
  readonly expires: number;
}

const delaysRecord = singleRecord<readonly StoredDelay[]>("seen", "attention.delays");
/** How long the next worker may need to notice a problem again. */
const handoverMs = 5 * 60_000;
/** Keeps the record small. */
const maxStored = 2000;

/** Creates the delays of one worker. */
export function createDelays({ clock, picture, store }: Pick<RuntimeContext, "clock" | "picture" | "store">): Delays {
  /** When each problem began on the monotonic clock, by source and id. */
  const began = new Map<string, ReadonlyMap<string, number>>();
  /** When each machine joined a problem whose kind `isDelayedPerMachine`, by id and machine. */
  const machinesBegan = new Map<string, ReadonlyMap<string, number>>();
  /** Changes that are not stored yet. `undefined` ends a delay. */
  const changes = new Map<string, StoredDelay | undefined>();
  /** Until when an entry that another worker listed needs no new delay. A source that has just started may miss its problem at first. */
  const inherited = new Map<string, number>();
  let stored: ReadonlyMap<string, StoredDelay> = new Map();
  let listed: ReadonlySet<string> = new Set();
  let dueAt = Number.POSITIVE_INFINITY;

  const start = (id: string, afterMs: number): number => {
    if (inherited.has(id)) return Number.NEGATIVE_INFINITY;
    const now = clock.now();
    const earlier = changes.has(id) ? undefined : stored.get(id);
    if (earlier && now < earlier.expires) return clock.mono() - Math.max(0, now - earlier.since);
    if (afterMs > 0) changes.set(id, { id, since: now, expires: now + afterMs + handoverMs });
    return clock.mono();
  };
  /** Since when the machine that a problem has named for longest is part of it. The first machines date from `since`. */
  const oldestMachineSince = (id: string, machines: readonly string[], since: number): number => {
    const known = machinesBegan.get(id);
    const times = new Map(machines.map((machine) => [machine, known ? (known.get(machine) ?? clock.mono()) : since]));
    machinesBegan.set(id, times);
    return times.values().reduce((oldest, time) => Math.min(oldest, time), clock.mono());
  };
  const end = (id: string): void => {
    machinesBegan.delete(id);
    inherited.delete(id);
    if (stored.has(id) || changes.has(id)) changes.set(id, undefined);
  };

  return {
    async begin(ids) {
      listed = ids;
      dueAt = Number.POSITIVE_INFINITY;
      for (const [id, until] of inherited) if (clock.mono() >= until) inherited.delete(id);
      const record = await delaysRecord.inPicture(picture);
      stored = new Map(record?.map((delay) => [delay.id, delay]));
      if (began.size === 0) for (const id of ids) inherited.set(id, clock.mono() + handoverMs);
    },
    split(source, items, idOf) {
      const before = began.get(source);
      const current = new Map<string, number>();
      const { due = [], pending = [] } = Object.groupBy(items, (item) => {
        const id = idOf(item);
        const { afterMs = 0, kind = "", machines = [] } = item;
        const since = before?.get(id) ?? start(id, afterMs);
        current.set(id, since);
        const ofProblem = listed.has(id) ? Number.NEGATIVE_INFINITY : since;
        const isPerMachine = traitsOf(kind).isDelayedPerMachine && machines.length > 0;
        const from = isPerMachine ? oldestMachineSince(id, machines, ofProblem) : ofProblem;
        if (from + afterMs <= clock.mono()) return "due";
        dueAt = Math.min(dueAt, from + afterMs);
        return "pending";
      });
      for (const id of before?.keys() ?? []) if (!current.has(id)) end(id);
      began.set(source, current);
      return { due, pending };
    },
    async finish() {
      if (changes.size > 0) {
        await delaysRecord.change(store, (before = []) => {
          const kept = before.filter(({ expires, id }) => !changes.has(id) && clock.now() < expires);
          return [...kept, ...[...changes.values()].filter((delay) => delay !== undefined)].slice(0, maxStored);
        });
        changes.clear();
      }
      return dueAt - clock.mono();
    },
  };
}
