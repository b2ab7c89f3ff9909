import { failures, goalMs, measureEviction } from "#test/functions/recovery/eviction/failover.ts";

/** The time from a machine's failure until a Deployment's pod is replaced, in fake time. `goal` is the worst time as a share of the goal. */
export async function evict(): Promise<Record<string, number>> {
  let worstMs = 0;
  for (const minutes of [1, 4, 8]) {
    for (const [what, fail] of Object.entries(failures)) {
      const ms = await measureEviction(minutes * 60_000, fail);
      process.stdout.write(`boot of ${minutes} min, ${what}: replaced after ${Math.round(ms / 1000)} s, goal ${goalMs / 1000} s\n`);
      worstMs = Math.max(worstMs, ms);
    }
  }
  return { goal: Number((worstMs / goalMs).toFixed(2)) };
}
