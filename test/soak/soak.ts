import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import type { AttentionEntry, RunSummary } from "#events";
import { answerPeople } from "#test/chaos/people.ts";
import { type Mix, nextRequest } from "#test/chaos/requests.ts";
import { names, type Place } from "#test/chaos/site.ts";
import { allEnded } from "#test/chaos/storm.ts";
import { breakSomething, mend, sleep } from "#test/chaos/strike.ts";
import type { WorkerProcess } from "#test/e2e/outside.ts";
import { createDice, type Dice } from "#test/fuzz/mutate.ts";
import { median, type Sample, type Trend, trendOf } from "./trend.ts";

/** What is measured: bytes, descriptors, milliseconds. Of several workers, the one that uses most. */
type Figure = "rss" | "heap" | "native" | "descriptors" | "store" | "latency";

export interface Soaked {
  readonly events: number;
  readonly trends: Readonly<Record<Figure, Trend>>;
  /** What is left over after all faults were removed. */
  readonly left: readonly string[];
}

interface SoakOptions {
  readonly workers: number;
  readonly minutes: number;
  /** Ends after this many requests instead, so that a seed sends the same requests on a slow and on a fast host. */
  readonly requests?: number;
  readonly seed: number;
  readonly mix?: Mix;
  say(line: string): void;
}

/** How long recovery may take after the faults are removed: an hour of lab time. */
const settleMs = 3_600_000;
const samplesOfRun = 60;

/**
 * Keeps workers busy and measures them: people give orders, machines hang, BMCs fail, lists are read. No worker is killed, because this
 * looks for what a long-running worker accumulates. Then it removes all faults and waits.
 */
export async function soak(place: Place, options: SoakOptions): Promise<Soaked> {
  const { minutes, mix = "mixed", requests, say, seed } = options;
  const { rack } = place.site;
  const dice = createDice(seed);
  const workers = await Promise.all(Array.from({ length: options.workers }, () => place.site.start()));
  await rack.clock.sleep(30_000);

  const samples: Record<Figure, Sample[]> = { rss: [], heap: [], native: [], descriptors: [], store: [], latency: [] };
  const emptyStore = sizeOf(place);
  const begun = performance.now();
  const endAt = begun + minutes * 60_000;
  const everyMs = (minutes * 60_000) / samplesOfRun;
  let events = 0;
  let latencies: number[] = [];
  const hasMoreWork = (): boolean => (requests === undefined ? performance.now() < endAt : events < requests);
  // On a busy machine a short run lasts until there is something to compare.
  for (let next = begun + everyMs; hasMoreWork() || samples.rss.length < 3; ) {
    events += 1;
    latencies.push(...(await work(place, workers, dice, nextRequest(dice, mix, seed, events))));
    await sleep(dice(1000));
    if (performance.now() < next) continue;
    next += everyMs;
    const at = performance.now() - begun;
    const used = await Promise.all(workers.map((worker) => worker.usage()));
    for (const figure of ["rss", "heap", "native", "descriptors"] as const)
      samples[figure].push({ at, value: Math.max(...used.map((usage) => usage[figure])) });
    // The store keeps months of history, so it grows with the events. It must not grow faster than they do.
    samples.store.push({ at, value: (sizeOf(place) - emptyStore) / events });
    samples.latency.push({ at, value: median(latencies) });
    latencies = [];
    say(
      Object.entries(samples).reduce((line, [name, all]) => `${line}  ${name} ${shown(all.at(-1)?.value)}`, `${Math.round(at / 1000)} s`),
    );
  }
  const trends = Object.fromEntries(Object.entries(samples).map(([name, all]) => [name, trendOf(all)])) as Record<Figure, Trend>;
  const [worker] = workers as [WorkerProcess];
  const left = await settle(place, worker);
  if (left.length > 0) for (const { what, why } of await attentionOf(worker)) say(`needs attention: ${what}. ${why}`);
  return { events, trends, left };
}

/** One piece of work, and lists that people look at. Returns how long each request took, in milliseconds. */
async function work(place: Place, workers: readonly WorkerProcess[], dice: Dice, request: object): Promise<number[]> {
  const worker = workers[dice(workers.length)] as WorkerProcess;
  const name = names[dice(names.length)];
  const timed = async (method: string, path: string, body?: object): Promise<number> => {
    const from = performance.now();
    await worker.call(method, path, body);
    return performance.now() - from;
  };
  if (dice(4) === 0) breakSomething(place, dice);
  if (dice(10) === 0) await answerPeople(worker);
  return [
    await timed("POST", "/v1/events", request),
    await timed("GET", "/v1/machines"),
    await timed("GET", `/v1/runs?machine=${name}&limit=20`),
  ];
}

/** The store's files, as far as they are in use: in bytes. */
function sizeOf({ servers, site }: Place): number {
  const folders = servers.length > 0 ? servers.map(({ folder }) => folder) : [site.folder];
  return folders
    .flatMap((folder) => readdirSync(folder, { recursive: true, withFileTypes: true }))
    .filter((entry) => entry.isFile() && !entry.name.endsWith(".reserve"))
    .reduce((sum, { name, parentPath }) => sum + (statSync(join(parentPath, name), { throwIfNoEntry: false })?.size ?? 0), 0);
}

/** Removes all faults, acts as an operator would, and returns what is left over. */
async function settle(place: Place, worker: WorkerProcess): Promise<readonly string[]> {
  const { rack } = place.site;
  for (const name of names) mend(place, name);
  let left: readonly string[] = [];
  for (const end = rack.clock.mono() + settleMs; rack.clock.mono() < end; ) {
    left = [...((await allEnded(worker)) ? [] : ["runs that have not ended"]), ...names.flatMap((name) => marksOf(place, name))];
    if (left.length === 0) break;
    await answerPeople(worker);
    // What people switched off stays off, and cordoned, until they want it on again.
    const off = names.filter((name) => rack.host(name).power() === "off");
    for (const machine of new Set([...off, ...(await advisedAfterAbandon(worker))]))
      await worker.call("POST", "/v1/events", { type: "power-on-requested", data: { machine } });
    await rack.clock.sleep(20_000);
  }
  return left;
}

const attentionOf = async (worker: WorkerProcess): Promise<AttentionEntry[]> =>
  (await worker.call<{ attention: AttentionEntry[] }>("GET", "/v1/attention")).attention;

/**
 * The machines for which Lightsout advises `power on`, because an abandoned run keeps its cordon. Advice about other runs is ignored, so
 * that a run which forgets its cleanup still fails the test.
 */
async function advisedAfterAbandon(worker: WorkerProcess): Promise<string[]> {
  const machines: string[] = [];
  for (const { actions = [], kind } of await attentionOf(worker)) {
    const machine = actions.find(({ verb }) => verb === "power on")?.target;
    const run = actions.find(({ verb }) => verb === "show")?.target;
    if (kind !== "left" || machine === undefined || run === undefined) continue;
    const { summary } = await worker.call<{ summary: RunSummary }>("GET", `/v1/runs/${run}`);
    if (summary.outcome?.status === "cancelled") machines.push(machine);
  }
  return machines;
}

function marksOf({ site: { rack } }: Place, name: string): readonly string[] {
  const { spec } = rack.kube.node(name);
  const tainted = spec.taints?.some(({ key }) => key === "node.kubernetes.io/out-of-service");
  return [
    ...(spec.unschedulable ? [`${name} is cordoned`] : []),
    ...(tainted ? [`${name} is tainted out of service`] : []),
    ...(rack.host(name).boot.target === "none" ? [] : [`${name} has a boot override`]),
  ];
}

const shown = (value = 0) => (value >= 1_000_000 ? `${(value / 1_000_000).toFixed(1)}M` : value.toFixed(0));
