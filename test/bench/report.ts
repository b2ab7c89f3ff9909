import { createMemoryStore, dayMs, systemClock } from "#events";
import { createFleetPicture } from "#events/state/fleet-picture.ts";
import { readReport } from "#functions/monitoring/outages/report.ts";
import { createFakeWorld } from "#functions/testing/mod.ts";
import { writeHistory } from "../functions/monitoring/outages/history.ts";

const machines = Array.from({ length: 1000 }, (_, index) => `m-${index}`);
const rounds = 5;

/** Returns a function that reads the log from a memory store, encodes the full report, and returns the processor time of that. */
async function prepare(each: number): Promise<() => Promise<number>> {
  const clock = systemClock;
  const store = createMemoryStore({ clock });
  const { ports } = createFakeWorld(clock, { machines });
  await writeHistory(store, machines, each, clock.now());
  return async () => {
    const picture = createFleetPicture(store, clock);
    const start = process.cpuUsage();
    const result = await readReport({ runtime: { clock, store, picture }, ports }, { since: clock.now() - 30 * dayMs });
    JSON.stringify(result);
    const { system, user } = process.cpuUsage(start);
    await picture.stop();
    if (result.outages.length !== each * machines.length) throw new Error(`the report has only ${result.outages.length} outages`);
    return (user + system) / 1000;
  };
}

/** Compares reports over 5,000 and 50,000 outages of 1,000 machines, in alternating rounds. */
export async function report(): Promise<Record<string, number>> {
  const sizes = await Promise.all([5, 50].map(async (each) => ({ each, measure: await prepare(each), times: [] as number[] })));
  for (const { measure } of sizes) await measure();
  for (let round = 0; round < rounds; round += 1) for (const { measure, times } of sizes) times.push(await measure());
  const [small = 0, large = 0] = sizes.map(({ each, times }) => {
    const median = times.sort((a, b) => a - b)[rounds >> 1] ?? 0;
    process.stdout.write(`${each * machines.length} outages: ${Math.round(median)} ms of processor time\n`);
    return median;
  });
  return { tenTimesTheOutages: Number((large / small).toFixed(1)) };
}
