import type { ChildProcess } from "node:child_process";
import { loadavg } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import {
  addressOf,
  builtCheckout,
  cpuMs,
  list,
  median,
  millis,
  percent,
  positive,
  ratio,
  serve,
  startWorld,
  thisCheckout,
  untilRead,
  used,
} from "./fleet-rig.ts";

/** One row of the results. */
interface Row {
  readonly size: number;
  readonly talos: boolean;
  readonly settleMs: number;
  readonly quietMs: number;
}

/** What is compared between two checkouts. Less is better. */
type Figures = Readonly<Record<"start" | "quiet" | "memory" | "list" | "stall when quiet" | "stall while 2 % are lost", number>>;

const options = {
  against: { type: "string" },
  rows: { type: "string", default: "bmc,talos" },
  rounds: { type: "string", default: "1" },
  /** A simulated Talos takes two more descriptors. */
  "talos-max": { type: "string", default: "500" },
  "settle-seconds": { type: "string" },
  "quiet-seconds": { type: "string" },
} as const;

/** In this time the BMC of every serving machine is read once, and the largest fleet has one readiness survey. */
const cycleMs = 245_000;
/** Until then the first identities are being read, and Talos gets a new handshake in each round. */
const settlingMs = (size: number): number => 60_000 * Math.ceil(size / 2500);

const seconds = (ms: number) => `${(ms / 1000).toFixed(1)} s`;

/**
 * Lightsout itself with 100, 1,000 and 10,000 machines, each with an IPMI BMC and a Node whose lease is renewed, and in the row `talos`
 * also with a Talos API. With `--against <checkout>`, the ratios compare this checkout with that one. Otherwise they compare the processor
 * time for one machine with that of the size before.
 */
export async function fleet(): Promise<Record<string, number>> {
  const { positionals, values } = parseArgs({ args: process.argv.slice(3), options, allowPositionals: true });
  const other = values.against && builtCheckout(values.against);
  const kinds = values.rows.split(",");
  if (kinds.some((kind) => kind !== "bmc" && kind !== "talos")) throw new Error("--rows takes bmc, talos, or bmc,talos");
  const sizes = positionals.length > 0 ? positionals.map(positive) : [100, 1000, 10_000];
  const msOf = (seconds: string | undefined, otherwise: number): number => (seconds === undefined ? otherwise : 1000 * positive(seconds));
  const rounds = positive(values.rounds);
  const talosMax = positive(values["talos-max"]);

  const ratios: Record<string, number> = {};
  for (const kind of kinds) {
    const talos = kind === "talos";
    const prefix = talos ? "talos " : "";
    let before: { readonly size: number; readonly cost: number } | undefined;
    for (const size of new Set(sizes.map((size) => (talos ? Math.min(size, talosMax) : size)))) {
      const row = {
        size,
        talos,
        settleMs: msOf(values["settle-seconds"], settlingMs(size)),
        quietMs: msOf(values["quiet-seconds"], cycleMs),
      };
      const ours: Figures[] = [];
      const theirs: Figures[] = [];
      for (let round = 0; round < rounds; round += 1) {
        ours.push(await measure(row, thisCheckout));
        if (other) theirs.push(await measure(row, other));
      }
      const of = (all: readonly Figures[], key: keyof Figures): number => median(all.map((figures) => figures[key]));
      for (const key of Object.keys(theirs[0] ?? {}) as (keyof Figures)[])
        ratios[`${prefix}${size}: ${key}`] = ratio(of(ours, key), of(theirs, key));
      const cost = of(ours, "quiet") / size;
      if (before && !other) ratios[`${prefix}${size}/${before.size}`] = ratio(cost, before.cost);
      before = { size, cost };
    }
  }
  return ratios;
}

/** Measures one checkout with new simulated machines, and prints its figures. */
async function measure({ quietMs, settleMs, size, talos }: Row, checkout: string): Promise<Figures> {
  const began = performance.now();
  const world = await startWorld(size, { talos });
  const file = world.configure({});
  const started = performance.now();
  const program = serve(file, checkout);
  try {
    const url = await addressOf(program);
    await list(url);
    const readyMs = performance.now() - started;
    const ready = await used(program);
    await untilRead(url);
    const readMs = performance.now() - started;

    await sleep(settleMs);
    const before = await used(program);
    await sleep(quietMs);
    const quiet = await used(program);
    const cpu = (cpuMs(quiet) - cpuMs(before)) / quietMs;
    const all = await timeLists(program, `${url}/v1/machines`);
    const page = await timeLists(program, `${url}/v1/machines?pool=default&after=m${Math.ceil(size / 2)}&limit=100`);
    const { rss } = await used(program);

    const lost = Math.ceil(size / 50);
    world.lose(lost);
    while ((await list(url, `?limit=${lost}`)).some(({ incident }) => incident === undefined)) await sleep(2000);
    // The recoveries begin after the incidents are open.
    await sleep(10_000);
    const loss = await used(program);
    const mib = (bytes: number): number => Math.round(bytes / 2 ** 20);
    process.stdout.write(
      `${size} machines${talos ? " with Talos" : ""}, ${checkout}, measured in ${seconds(performance.now() - began)}\n` +
        `  ready after ${seconds(readyMs)}, all BMCs read after ${seconds(readMs)}; ` +
        `list ${millis(all.ms)}, the first ${millis(all.firstMs)}, a page ${millis(page.ms)}; ` +
        `quiet ${percent(cpu)} of a core in ${seconds(quietMs)}; ${mib(quiet.rss)} MiB, ${mib(rss)} after the lists; ` +
        `longest stall ${millis(quiet.stallMs)}, ${millis(all.stallMs)} in a list, ${millis(loss.stallMs)} while 2 % are lost\n` +
        `  processor time of the event loop: ready ${seconds(ready.loopMs)}; list ${millis(all.loopMs)}; ` +
        `quiet ${percent((quiet.loopMs - before.loopMs) / quietMs)}; ` +
        `longest stall ${millis(quiet.busyMs)}, ${millis(loss.busyMs)} while 2 % are lost; load average ${loadavg()[0]?.toFixed(1)}\n`,
    );
    return {
      start: readyMs,
      quiet: cpu,
      memory: Math.max(quiet.rss, rss),
      list: all.ms,
      "stall when quiet": quiet.stallMs,
      "stall while 2 % are lost": loss.stallMs,
    };
  } finally {
    program.kill("SIGKILL");
    await world.close();
  }
}

/** Times five lists until their last bytes: the median and the first, the median processor time of the event loop, and its longest stall. */
async function timeLists(program: ChildProcess, url: string): Promise<Readonly<Record<"ms" | "firstMs" | "loopMs" | "stallMs", number>>> {
  const taken: number[] = [];
  const worked: number[] = [];
  let stallMs = 0;
  for (let round = 0; round < 5; round += 1) {
    const before = await used(program);
    const started = performance.now();
    const response = await fetch(url);
    if (!response.ok) throw new Error(`${url}: ${response.status} ${await response.text()}`);
    await response.body?.pipeTo(new WritableStream());
    taken.push(performance.now() - started);
    const after = await used(program);
    worked.push(after.loopMs - before.loopMs);
    stallMs = Math.max(stallMs, after.stallMs);
  }
  return { ms: median(taken), firstMs: taken[0] ?? Number.NaN, loopMs: median(worked), stallMs };
}
