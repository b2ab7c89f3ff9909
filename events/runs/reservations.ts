import { createRecords } from "../store/records.ts";
import { type EventStore, encodeToken } from "../store/store.ts";
import { type Duration, milliseconds } from "../util/duration.ts";
import type { Runs } from "./runs.ts";

/** Dated uses of budgets by runs. Each run counts once. */
export interface Reservations {
  /**
   * Reserves one use of `budget` for `run` if `allow` accepts the uses so far, in one compare-and-set. A run that already has a use keeps
   * it. Returns false if `allow` refused.
   */
  reserve(
    budget: string,
    run: string,
    now: number,
    allow: (used: readonly Use[]) => boolean,
    machine?: string,
    isBySite?: boolean,
  ): Promise<boolean>;
  uses(budget: string): Promise<readonly Use[]>;
  /** Dates a run's use again, if `allow` accepts the other uses, in one compare-and-set. Returns false if `allow` refused. */
  renew(budget: string, run: string, now: number, allow: (others: readonly Use[]) => boolean): Promise<boolean>;
  /** Removes a run's use, because the run never acted. */
  giveBack(budget: string, run: string): Promise<void>;
}

export interface Use {
  readonly run: string;
  /** The machine that the run works on, if it was given. */
  readonly machine?: string;
  /** One of the site's functions or programs caused the run. Absent up to 0.5.0, and for programs up to 0.6.0. */
  readonly isBySite?: true;
  /** Wall clock milliseconds. */
  readonly at: number;
}

/** A rate limit: `"2/6h"` = two in six hours. */
export type Rate = `${number}/${Duration}`;

/** Parses a rate such as `"2/6h"`. */
export function parseRate(rate: Rate): { count: number; windowMs: number } {
  const [count, window] = rate.split("/") as [string, Duration];
  return { count: Number(count), windowMs: milliseconds(window) };
}

/** @param keepMs how long uses are remembered: at least the longest window of any budget */
export function createReservations(store: EventStore, keepMs: number): Reservations {
  const records = createRecords<{ uses: readonly Use[] }>(store.kv, "reservations");
  const uses = async (budget: string) => (await records.get(encodeToken(budget)))?.value.uses ?? [];
  return {
    uses,
    async reserve(budget, run, now, allow, machine, isBySite) {
      const use: Use = { run, ...(machine !== undefined && { machine }), ...(isBySite && { isBySite }), at: now };
      let reserved = false;
      await records.change(encodeToken(budget), (before) => {
        const recent = (before?.uses ?? []).filter((use) => use.at > now - keepMs);
        const had = recent.some((use) => use.run === run);
        reserved = had || allow(recent);
        return had || !reserved ? undefined : { uses: [...recent, use] };
      });
      return reserved;
    },
    async renew(budget, run, now, allow) {
      let isAllowed = true;
      await records.change(encodeToken(budget), (before) => {
        const own = before?.uses.find((use) => use.run === run);
        const others = before?.uses.filter((use) => use !== own) ?? [];
        isAllowed = !own || allow(others);
        return own && isAllowed ? { uses: [...others, { ...own, at: now }] } : undefined;
      });
      return isAllowed;
    },
    async giveBack(budget, run) {
      await records.change(encodeToken(budget), (before) => before && { uses: before.uses.filter((use) => use.run !== run) });
    },
  };
}

/** A slot that one run has at a time, across all workers. */
export interface Slot {
  /** Takes the slot for a run, or keeps it. Returns `undefined`, or the run that has it. */
  take(run: string): Promise<string | undefined>;
  giveBack(run: string): Promise<void>;
}

/** Creates a slot that is reserved by compare-and-set. A run that has finished no longer has it. */
export function createSlot(name: string, options: { reservations: Reservations; runs: Pick<Runs, "unfinished">; now: () => number }): Slot {
  const { now, reservations, runs } = options;
  return {
    async take(run) {
      for (const use of await reservations.uses(name)) {
        if (use.run === run) continue;
        const summary = await runs.unfinished(use.run);
        if (summary === undefined || summary.status === "finished") await reservations.giveBack(name, use.run);
      }
      if (await reservations.reserve(name, run, now(), (used) => used.length === 0)) return undefined;
      return (await reservations.uses(name)).find((use) => use.run !== run)?.run ?? "another";
    },
    giveBack: (run) => reservations.giveBack(name, run),
  };
}
