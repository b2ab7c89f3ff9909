import { failures, measureFailover } from "#test/functions/scaling/failover.ts";

const seconds = (ms: number): string => `${Math.round(ms / 1000)} s`;

/**
 * The time from a machine's failure until its pod runs on a spare that was asleep, in fake time. `boot<n>m` divides the longest time of a
 * drilled machine by the boot time. `goal` is the worst time of all as a share of its goal.
 */
export async function spare(): Promise<Record<string, number>> {
  const ratios: Record<string, number> = {};
  const note = (name: string, ratio: number): void => {
    ratios[name] = Math.max(ratios[name] ?? 0, Number(ratio.toFixed(2)));
  };
  for (const minutes of [1, 4, 8]) {
    for (const isDrilled of [true, false]) {
      for (const [what, fail] of Object.entries(failures)) {
        const { freedMs, goalMs, runsMs } = await measureFailover(minutes * 60_000, fail, isDrilled);
        const times = `freed after ${seconds(freedMs)}, runs after ${seconds(runsMs)}, goal ${seconds(goalMs)}`;
        process.stdout.write(`boot of ${minutes} min, ${isDrilled ? "drilled" : "not drilled"}, ${what}: ${times}\n`);
        if (isDrilled) note(`boot${minutes}m`, runsMs / (minutes * 60_000));
        note("goal", runsMs / goalMs);
      }
    }
  }
  return ratios;
}
