// Detects loops of functions. Rates are counted in memory, so each Lightsout instance counts separately.

import { type Link, linksOf } from "../../bus/chain.ts";
import { type StoredCloudEvent, stableId } from "../../catalogue/define-event.ts";
import { recoveriesRequested } from "../../catalogue/node.ts";
import { batteryBackRequested, batteryOffRequested } from "../../catalogue/power.ts";
import { runFinished } from "../../catalogue/run.ts";
import { isBuiltinThat } from "../../catalogue/shadowing.ts";
import type { FunctionSpec } from "../../runs/function.ts";
import type { Blocked } from "../../runs/journal.ts";
import { isRecovery } from "../../state/incidents.ts";
import type { Clock } from "../../util/clock.ts";
import type { BaseContext } from "../context.ts";

/**
 * The longest allowed chain of runs that each last under a minute. `repeating` applies if the same event keeps coming back. `any` applies
 * to every loop, and is raised for a large fleet.
 */
const maxDepth = { repeating: 32, any: 1000 };
/** If a function receives the same event this often in one chain, a retry or a duplicate in a list no longer explains it. */
const maxRepeats = 8;
/** The repeat counts are cleared when there are this many. That only delays the detection of a loop. */
const maxCounted = 20_000;
/**
 * The most runs per minute of one function: in the branches of one loop, for one key, and for all keys. `total` is raised for a large
 * fleet.
 */
const maxRate = { loop: 100, key: 300, total: 600 };
/** Runs are blocked only when the total rate has been exceeded for this many minutes, because a short burst is not a loop. */
const sustainedMinutes = 3;
/** A loop that exceeded its rate stays stopped for this long, so that its slow branches end too. */
const stoppedMinutes = 24 * 60;

const otherVital: readonly string[] = [recoveriesRequested.type, batteryOffRequested.type, batteryBackRequested.type];
const isVital = ({ on }: FunctionSpec): boolean => isBuiltinThat((type) => isRecovery(type) || otherVital.includes(type), on);

/** Counts a run. If the run continues a loop, returns the reason why it must not start. */
export type LoopLimits = (spec: FunctionSpec, event: StoredCloudEvent) => Blocked | undefined;

export function createLoopLimits({ clock, specs }: Pick<BaseContext, "clock" | "specs">, machines: number): LoopLimits {
  const rates = createRates(clock);
  const endHooks = new Set(specs.filter(({ on }) => on === runFinished).map(({ id }) => id));
  const maxTotal = Math.max(maxRate.total, 2 * machines);
  const maxLength = Math.max(maxDepth.any, 4 * machines);
  const received = new Map<string, number>();

  /** Returns how often the function has received this data in the loop. */
  const countRepeats = (loopId: string, { data }: StoredCloudEvent): number => {
    if (received.size >= maxCounted) received.clear();
    const key = stableId(loopId, JSON.stringify(data));
    const count = (received.get(key) ?? 0) + 1;
    received.set(key, count);
    return count;
  };
  /** @param loop the links since the function's last run */
  const judgeRepeat = (loop: readonly Link[], event: StoredCloudEvent): string | undefined => {
    if (loop.every((link) => endHooks.has(link.function)))
      return "each function triggers the next when it finishes. Make them return early for each other's runs";
    const depth = event.lsdepth ?? 0;
    const tooLong = `${depth} runs triggered each other, and each lasted under a minute`;
    if (depth >= maxLength) return tooLong;
    const id = loop[0]?.repeatedBy;
    if (id === undefined) return undefined;
    const repeats = countRepeats(id, event);
    if (depth >= maxDepth.repeating && repeats >= maxRepeats) return `${tooLong}. The same event was repeated ${repeats} times`;
    const isTooFast = rates.countBranch(`loop/${id}`, depth, maxRate.loop, stoppedMinutes) > 0;
    return isTooFast ? `it started more than ${maxRate.loop} runs in a minute` : undefined;
  };
  /** A loop that passes through HTTP or NATS loses its chain, so it can be detected only by its rate. */
  const judgeRate = (id: string, key: string): string | undefined => {
    if (rates.count(`key/${id}/${key}`, maxRate.key, 0) > 0) return `it received more than ${maxRate.key} events about ${key} in a minute`;
    const isSustained = rates.count(`total/${id}`, maxTotal, 1) >= sustainedMinutes;
    return isSustained ? `it received more than ${maxTotal} events a minute for ${sustainedMinutes} minutes` : undefined;
  };

  return (spec, event) => {
    const links = linksOf(event);
    const lastRun = links.findIndex((link) => link.function === spec.id);
    // Recoveries and battery events are too important to block. The exception is a site's function that has caused such an event itself.
    // The built-in function still gets the event.
    if (isVital(spec) && !(spec.own && lastRun >= 0)) return undefined;
    if (lastRun >= 0) {
      const loop = links.slice(lastRun);
      const ids = loop.map((link) => link.function);
      const why = judgeRepeat(loop, event);
      return why ? { reason: `stopped the loop ${[...ids, spec.id].join(" → ")}: ${why}`, loop: ids } : undefined;
    }
    // Events that a run fans out, such as one for each machine of a rollout, do not count towards the rate.
    const isFresh = links.length <= (spec.on === runFinished ? 1 : 0);
    const why = spec.own && isFresh && judgeRate(spec.id, event.subject);
    return why ? { reason: `${spec.id} may be in a loop: ${why}`, loop: [...links.map((link) => link.function), spec.id] } : undefined;
  };
}

interface Rates {
  /**
   * Counts one run. Returns the number of minutes in which `key` has exceeded `max`. That number is reset after `keepMinutes` without an
   * excess.
   */
  count(key: string, max: number, keepMinutes: number): number;
  /** Like `count`, but does not count a run that is deeper than all runs before it, so a chain that does not branch has no rate limit. */
  countBranch(key: string, depth: number, max: number, keepMinutes: number): number;
}

function createRates(clock: Clock): Rates {
  const counts = new Map<string, number>();
  const excesses = new Map<string, { readonly minutes: number; readonly until: number }>();
  const deepest = new Map<string, number>();
  let current = 0;
  const advance = (): void => {
    const minute = Math.floor(clock.mono() / 60_000);
    if (minute === current) return;
    current = minute;
    counts.clear();
    deepest.clear();
    for (const [old, { until }] of excesses) if (until < minute) excesses.delete(old);
  };
  const excessOf = (key: string): number => excesses.get(key)?.minutes ?? 0;
  const count: Rates["count"] = (key, max, keepMinutes) => {
    advance();
    const runs = (counts.get(key) ?? 0) + 1;
    counts.set(key, runs);
    if (runs === max + 1) excesses.set(key, { minutes: excessOf(key) + 1, until: current + keepMinutes });
    return excessOf(key);
  };
  return {
    count,
    countBranch(key, depth, max, keepMinutes) {
      advance();
      if (depth <= (deepest.get(key) ?? 0)) return count(key, max, keepMinutes);
      deepest.set(key, depth);
      return excessOf(key);
    },
  };
}
