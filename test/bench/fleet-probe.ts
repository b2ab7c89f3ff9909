import { Socket } from "node:dgram";
import { monitorEventLoopDelay } from "node:perf_hooks";
import { StatementSync } from "node:sqlite";

/** Loaded into the program that `bench -- fleet` measures: answers each message with what the process has used since the last one. */
const delay = monitorEventLoopDelay({ resolution: 5 });
delay.enable();

/** Processor time of the thread that runs the event loop. Other programs change it less than they change the time on the clock. */
const loopMs = () => {
  const { system, user } = process.threadCpuUsage();
  return (system + user) / 1000;
};
let busyMs = 0;
let last = 0;
setInterval(() => {
  const now = loopMs();
  busyMs = Math.max(busyMs, now - last);
  last = now;
}, 20).unref();

/** Each simulated BMC has a port of its own. */
const asked = new Set<unknown>();
const { send } = Socket.prototype;
Socket.prototype.send = function (this: Socket, ...given: unknown[]) {
  asked.add(given[1]);
  return Reflect.apply(send, this, given);
};

/** The embedded store syncs once for each commit. */
let commits = 0;
const { run } = StatementSync.prototype;
StatementSync.prototype.run = function (this: StatementSync, ...given: unknown[]) {
  if (given.length === 0 && this.sourceSQL === "COMMIT") commits += 1;
  return Reflect.apply(run, this, given);
};

process.on("message", () => {
  process.send?.({
    stallMs: delay.max / 1e6,
    cpu: process.cpuUsage(),
    rss: process.memoryUsage.rss(),
    busyMs,
    commits,
    loopMs: loopMs(),
    asked: [...asked],
  });
  delay.reset();
  asked.clear();
  busyMs = 0;
});
process.channel?.unref();
