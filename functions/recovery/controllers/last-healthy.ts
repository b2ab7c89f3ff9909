import { createSeenHealthy, forEachConcurrently, type RuntimeContext, type Watch } from "#events";

/** Stored instead of the watch's number for a machine that was switched off on request and has not been healthy since. */
const offOnRequest = 0;
/** How often this process confirms in the store that it is watching the machines. */
export const confirmMs = 55_000;
/** How many machines are stored at the same time. */
const atOnce = 16;

/**
 * Stores the watch in which each machine was last healthy, so that a loss can be judged after Lightsout restarts. A watch is a period in
 * which Lightsout observed the machines without a long gap.
 *
 * @param healthyAt when this process last saw the machine healthy, on the wall clock
 */
export function createLastHealthy(
  { clock, store }: Pick<RuntimeContext, "clock" | "store">,
  healthyAt: (machine: string) => number,
  signal: AbortSignal,
) {
  const seen = createSeenHealthy(store, clock);
  /** Machines that were seen healthy, but are not yet stored as healthy in this watch. */
  const fresh = new Set<string>();
  /** The number of the watch in which each machine was last seen healthy, by any process. */
  let healthyIn = new Map<string, number>();
  let watch: Watch | undefined;
  let watchRecordedAt = Number.NEGATIVE_INFINITY;

  /** Stores that this process watches, and which machines were seen healthy for the first time in this watch. */
  const remember = async () => {
    if (clock.mono() - watchRecordedAt >= confirmMs) {
      const now = await seen.watch();
      if (now.number !== watch?.number) healthyIn = await seen.all();
      watch = now;
      watchRecordedAt = clock.mono();
    }
    if (!watch || fresh.size === 0) return;
    const { number, since } = watch;
    const noteOne = async (machine: string) => {
      // Machines that were last seen healthy before this watch began may be gone by now.
      if (healthyAt(machine) >= since) await note(machine, number);
      fresh.delete(machine);
    };
    await forEachConcurrently([...fresh], atOnce, noteOne, signal);
  };
  const note = async (machine: string, watch: number) => {
    if (healthyIn.get(machine) !== watch) await seen.note(machine, watch);
    healthyIn.set(machine, watch);
  };

  /** Why the machine's recovery needs approval: it may be off on purpose. `undefined` if there is no such doubt. */
  const doubtOf = (machine: string): string | undefined => {
    if (healthyIn.get(machine) === offOnRequest)
      return "it went down while it was meant to be off, and has not come back since power-on was requested";
    if (!watch || healthyIn.get(machine) === watch.number) return undefined;
    const [from, to] = [watch.before ?? watch.since, watch.since].map((at) => new Date(at).toISOString());
    return `Lightsout was not watching when it went down (from ${from} to ${to}): it may have been powered off on purpose`;
  };

  return {
    remember,
    doubtOf,
    /** Notes that the machine is healthy now. `remember` stores it. */
    saw(machine: string) {
      if (!watch || healthyIn.get(machine) !== watch.number) fresh.add(machine);
    },
    hasUnsaved: () => fresh.size > 0,
    /** Whether any process has seen the machine healthy. */
    has: (machine: string) => healthyIn.has(machine),
    noteOffOnRequest: (machine: string) => note(machine, offOnRequest),
    isOffOnRequest: (machine: string) => healthyIn.get(machine) === offOnRequest,
  };
}
