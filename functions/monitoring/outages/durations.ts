import { type OutageHistogram, outageBucketSeconds } from "#adapters/operator/port.ts";
import type { RuntimeContext } from "#events";
import type { OutageRecord } from "../../shared/rules/outage.ts";
import { podsFreedMs, recoveryMs, waitedMs } from "./rules/durations.ts";

type Instance = Pick<RuntimeContext, "picture">;

/** In memory, because a histogram must not shrink when old outages are deleted. */
const histograms = new WeakMap<Instance["picture"], Map<string, OutageHistogram[]>>();

const measures = ["duration", "pods_freed", "waiting"] as const;

/** The histograms of the outages in a pool that this instance has recorded as ended. */
export const durationsOf = ({ picture }: Instance, pool: string): OutageHistogram[] =>
  histograms.get(picture)?.get(pool) ?? measures.map((of) => ({ of, pool, sumSeconds: 0, counts: outageBucketSeconds.map(() => 0) }));

/** Adds an outage to the histograms, if it is unplanned and has ended. */
export function observeDurations(instance: Instance, pool: string, outage: OutageRecord): void {
  if (outage.end === undefined || outage.planned) return;
  const values = { duration: recoveryMs(outage), pods_freed: podsFreedMs(outage), waiting: waitedMs(outage, [outage.start, outage.end]) };
  const next = durationsOf(instance, pool).map((one): OutageHistogram => {
    const ms = values[one.of];
    if (ms === undefined) return one;
    const counts = outageBucketSeconds.map((limit, index) => (one.counts[index] ?? 0) + Number(ms <= limit * 1000));
    return { ...one, counts, sumSeconds: one.sumSeconds + ms / 1000 };
  });
  histograms.set(instance.picture, (histograms.get(instance.picture) ?? new Map()).set(pool, next));
}
