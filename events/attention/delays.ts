import { type Ages, type Clock, createAges } from "../clock.ts";

/** Something that is listed only after it has lasted for `afterMs`. */
interface Delayed {
  readonly afterMs?: number;
}

/** What has lasted long enough, and what has not. */
export type ByDelay<Item> = Readonly<Record<"due" | "pending", readonly Item[]>>;

/** Knows how long each problem has lasted. */
export interface Delays {
  /** Begins an update. Entries that are listed already are not delayed again. */
  begin(listed: ReadonlySet<string>): void;
  /** Takes all that one source reports now. The delay of anything else from this source starts again when it returns. */
  split<Item extends Delayed>(source: string, items: readonly Item[], idOf: (item: Item) => string): ByDelay<Item>;
  /** The milliseconds until the next pending problem of this update is due, or infinity. */
  dueInMs(): number;
}

export function createDelays(clock: Clock): Delays {
  const bySource = new Map<string, Ages<string>>();
  let listed: ReadonlySet<string> = new Set();
  let dueAt = Number.POSITIVE_INFINITY;
  return {
    begin(ids) {
      listed = ids;
      dueAt = Number.POSITIVE_INFINITY;
    },
    split(source, items, idOf) {
      const ages = bySource.get(source) ?? createAges<string>(clock);
      bySource.set(source, ages);
      const ageOf = ages(items.map(idOf));
      const { due = [], pending = [] } = Object.groupBy(items, (item) => {
        const leftMs = listed.has(idOf(item)) ? 0 : (item.afterMs ?? 0) - ageOf(idOf(item));
        if (leftMs > 0) dueAt = Math.min(dueAt, clock.mono() + leftMs);
        return leftMs > 0 ? "pending" : "due";
      });
      return { due, pending };
    },
    dueInMs: () => dueAt - clock.mono(),
  };
}
