import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { parseArgs } from "node:util";
import { simulate } from "#test/simulate/simulation.ts";

const goalMs = 250;
/** The first days are not counted, because V8 still compiles the program. */
const warmUp = 10;
const counted = 15;

async function timeDay(run: typeof simulate): Promise<number> {
  const before = process.cpuUsage();
  const { violations } = await run({ seed: 1, days: 1, machines: 10, processes: 1, happenings: [] });
  if (violations.length > 0) throw new Error(`the day was not quiet: ${JSON.stringify(violations)}`);
  const { system, user } = process.cpuUsage(before);
  return Math.round((system + user) / 1000);
}

/** Prints the times of one checkout, and returns their median. */
function report(name: string, taken: readonly number[]): number {
  const warm = taken.slice(warmUp).toSorted((a, b) => a - b);
  const median = warm[Math.floor(counted / 2)] ?? 0;
  process.stdout.write(`${name}: ${median} ms (${warm[0]} to ${warm.at(-1)}); the first took ${taken[0]} ms\n`);
  return median;
}

/**
 * The processor time that the simulator needs for a day of ten machines on which nothing happens. The ratios compare its median with the
 * goal and, with `--against <checkout>`, with that of the other checkout.
 */
export async function quietDay(): Promise<Record<string, number>> {
  const { against } = parseArgs({ args: process.argv.slice(3), options: { against: { type: "string" } } }).values;
  const file = against && resolve(process.env.INIT_CWD ?? "", against, "test/simulate/simulation.ts");
  const other: typeof simulate | undefined = file ? (await import(pathToFileURL(file).href)).simulate : undefined;
  const ours: number[] = [];
  const theirs: number[] = [];
  for (let day = 0; day < warmUp + counted; day += 1) {
    ours.push(await timeDay(simulate));
    if (other) theirs.push(await timeDay(other));
  }
  const median = report("a quiet day of 10 machines", ours);
  const ratioTo = (ms: number): number => Math.round((median / ms) * 100) / 100;
  return { "day/goal": ratioTo(goalMs), ...(other && { "day/other": ratioTo(report(`the same in ${against}`, theirs)) }) };
}
