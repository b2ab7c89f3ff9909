import { simulate } from "#test/simulate/simulation.ts";

const goalMs = 250;
/** The first days are not counted, because V8 still compiles the program. */
const warmUp = 10;
const counted = 15;

/** The processor time that the simulator needs for a day of ten machines on which nothing happens. The ratio compares its median with the goal. */
export async function quietDay(): Promise<Record<string, number>> {
  const taken: number[] = [];
  for (let day = 0; day < warmUp + counted; day += 1) {
    const before = process.cpuUsage();
    const { violations } = await simulate({ seed: 1, days: 1, machines: 10, processes: 1, happenings: [] });
    if (violations.length > 0) throw new Error(`the day was not quiet: ${JSON.stringify(violations)}`);
    const { system, user } = process.cpuUsage(before);
    taken.push(Math.round((system + user) / 1000));
  }
  const warm = taken.slice(warmUp).toSorted((a, b) => a - b);
  const median = warm[Math.floor(counted / 2)] ?? 0;
  process.stdout.write(`a quiet day of 10 machines: ${median} ms (${warm[0]} to ${warm.at(-1)}); the first took ${taken[0]} ms\n`);
  return { "day/goal": Math.round((median / goalMs) * 100) / 100 };
}
