import { execFileSync } from "node:child_process";
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { simulate } from "#test/simulate/simulation.ts";

/** The first days are not counted, because V8 still compiles the program. */
const warmUp = 10;
const counted = 15;

/**
 * The processor time that the simulator needs for a day of ten machines on which nothing happens. With `--against <checkout>`, the ratio
 * compares its median with that of the other checkout.
 */
export async function quietDay(): Promise<Record<string, number>> {
  const { against } = parseArgs({ args: process.argv.slice(3), options: { against: { type: "string" } } }).values;
  const ours = await measure();
  const rounded = (ratio: number): number => Math.round(ratio * 100) / 100;
  if (against === undefined) return {};
  return { "day/other": rounded(ours / measureIn(resolve(process.env.INIT_CWD ?? "", against))) };
}

/** Returns the median in milliseconds. */
async function measure(): Promise<number> {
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
  return median;
}

/** In another process, because two programs in one would pay for each other's garbage and timers. */
function measureIn(checkout: string): number {
  const output = execFileSync(process.execPath, ["test/bench/run.ts", "quiet-day"], { cwd: checkout, encoding: "utf8" });
  const figures = output.trim().split("\n").at(-2) ?? "";
  process.stdout.write(`${checkout}: ${figures}\n`);
  return Number(/(\d+) ms/.exec(figures)?.[1]);
}
