import { readdirSync, readFileSync } from "node:fs";
import { flushCompileCache } from "node:module";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { createPrinter } from "#adapters/cli/mod.ts";
import { loadConfig } from "#config/load.ts";
import { atLevel } from "#config/serve/log-level.ts";
import { jsonLog, terminalLog } from "#config/serve/logging.ts";
import { compose } from "#config/wire/compose.ts";
import { type Clock, type RuntimeLog, systemClock } from "#events";

// A worker of its own, to be killed and stopped: `worker.ts <lightsout.yaml>`. It says where it listens, and logs in both ways there are. On SIGUSR2
// somebody sets its wall clock: three minutes on, three minutes back, and so on. On SIGWINCH it says what it uses.

/** What the process that simulates the rack passes to this worker. */
export interface Outside {
  readonly scale: number;
  /** The lab's time on this worker's wall clock, and the real time at the same moment. */
  readonly labNow: number;
  readonly wallNow: number;
  readonly osAddress: Readonly<Record<string, { host: string; kubeletPort: number; talosPort: number }>>;
}

/** What a process uses, after its garbage was collected: bytes, and open file descriptors. */
export interface Usage {
  readonly rss: number;
  readonly heap: number;
  /** Of malloc's own region: what libraries such as OpenSSL and SQLite keep. */
  readonly native: number;
  readonly descriptors: number;
}

let collectGarbage: (() => void) | undefined;
process.on("SIGWINCH", () => {
  // Not at the start: with another flag, V8 would compile everything again that is loaded later.
  setFlagsFromString("--expose-gc");
  collectGarbage ??= runInNewContext("gc") as () => void;
  collectGarbage();
  const { rss, heapUsed: heap } = process.memoryUsage();
  const native = 1024 * Number(/\[heap\]\n(?:.*\n)*?Rss: +(\d+) kB/.exec(readFileSync("/proc/self/smaps", "utf8"))?.[1] ?? 0);
  const usage: Usage = { rss, heap, native, descriptors: readdirSync("/proc/self/fd").length };
  process.stdout.write(`usage ${JSON.stringify(usage)}\n`);
});

const [, , file = ""] = process.argv;
const outside = JSON.parse(process.env.LAB ?? "") as Outside;
const { scale, labNow, wallNow } = outside;
let setBy = 0;
process.on("SIGUSR2", () => {
  setBy = setBy === 0 ? 180_000 : 0;
});
const clock: Clock = {
  now: () => setBy + labNow + (Date.now() - wallNow) * scale,
  mono: () => performance.now() * scale,
  sleep: (ms, signal) => systemClock.sleep(ms / scale, signal),
};

const logs = [jsonLog(), terminalLog(createPrinter(process.stderr))].map((output) => atLevel(process.env.LAB_LOG_LEVEL ?? "info", output));
const log: RuntimeLog = {
  fact(name, fact) {
    for (const one of logs) one.fact(name, fact);
  },
  note(level, message, about) {
    for (const one of logs) one.note(level, message, about);
  },
};
const { config } = loadConfig(file, { env: process.env });
const lightsout = await compose(config, { log, clock, osAddress: (machine) => outside.osAddress[machine] });
// Node writes its cache when a process exits, and this one is usually killed.
flushCompileCache();
process.stdout.write(`ready ${lightsout.url}\n`);
process.on("SIGTERM", () => void lightsout.close());
