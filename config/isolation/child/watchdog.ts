// A thread that ends the child when site code keeps its main thread busy or takes too much memory. It says where the code was.
import { once } from "node:events";
import { Worker } from "node:worker_threads";
import { descriptors, type Limits, type WatchdogReport } from "../protocol.ts";

export interface Watchdog {
  /** Resolves when the thread runs. A host that is short of memory may end the process before that. */
  readonly started: Promise<unknown>;
  /** The event loop has begun another turn. */
  beat(): void;
  /** How long the code that runs now may keep the thread. The configured limit is the least. */
  allow(ms: number): void;
  /** One long wait for the server does not count as busy. Many short ones do, or a loop that calls a port would never end. */
  whileWaiting<Value>(wait: () => Value): Value;
}

interface ThreadData extends Limits {
  /** The number of turns, the allowance in milliseconds, and the number of the call that waits for the server or 0. */
  readonly state: Int32Array;
  readonly descriptor: number;
  readonly parent: number;
}

export function startWatchdog({ busyMs, memoryBytes }: Limits): Watchdog {
  const state = new Int32Array(new SharedArrayBuffer(12));
  const workerData: ThreadData = { busyMs, memoryBytes, state, descriptor: descriptors.watchdog, parent: process.ppid };
  // As source text, because a thread that loads TypeScript takes much more memory.
  const thread = new Worker(`(${watch})()`, { eval: true, workerData }).on("error", process.abort);
  thread.unref();
  const beat = (): void => void Atomics.add(state, 0, 1);
  // An idle process is not busy either.
  setInterval(beat, Math.min(1000, busyMs / 4)).unref();
  let calls = 0;
  return {
    started: once(thread, "online"),
    beat,
    allow: (ms) => void Atomics.store(state, 1, Math.min(ms, 2 ** 31 - 1)),
    whileWaiting(wait) {
      calls = (calls % 2 ** 30) + 1;
      Atomics.store(state, 2, calls);
      try {
        return wait();
      } finally {
        Atomics.store(state, 2, 0);
      }
    },
  };
}

/** The thread. It can use nothing else of this file. */
function watch(): void {
  const { writeSync } = process.getBuiltinModule("node:fs");
  const { busyMs, descriptor, memoryBytes, parent, state } = process.getBuiltinModule("node:worker_threads").workerData as ThreadData;
  const tickMs = 100;
  // The whole group, so that a program that the code waits for ends too.
  const kill = (): void => void process.kill(-process.pid, "SIGKILL");
  const write = (line: string): void => {
    try {
      writeSync(descriptor, `${line}\n`);
    } catch {
      kill();
    }
  };
  let [ticks, lastTurn, lastCall, stalledMs] = [0, 0, 0, 0];

  const end = (limit: WatchdogReport["limit"]): void => {
    clearInterval(timer);
    const report = (stack: string): void => {
      write(JSON.stringify({ limit, busyMs: stalledMs, stack } satisfies WatchdogReport));
      kill();
    };
    // The inspector interrupts JavaScript, but not a native call.
    setTimeout(() => report(""), 1000);
    const session = new (process.getBuiltinModule("node:inspector").Session)();
    session.connectToMainThread();
    const expression = "Error.stackTraceLimit = 100; new Error().stack";
    session.post("Runtime.evaluate", { expression }, (_, answer) => report(String(answer?.result.value)));
  };

  // Ticks are counted instead of time, because a suspended host was not busy.
  const timer = setInterval(() => {
    const [turn, allowedMs, call] = [Atomics.load(state, 0), Atomics.load(state, 1), Atomics.load(state, 2)];
    if (turn !== lastTurn) stalledMs = 0;
    else if (call === 0 || call !== lastCall) stalledMs += tickMs;
    [lastTurn, lastCall] = [turn, call];
    ticks += 1;
    if (ticks % 50 === 0) write("");
    if (process.ppid !== parent) kill();
    else if (process.memoryUsage.rss() > memoryBytes) end("memory");
    else if (stalledMs >= Math.max(busyMs, allowedMs)) end("busy");
  }, tickMs);
}
