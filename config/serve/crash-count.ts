import { hostname } from "node:os";
import { z } from "zod";
import { type Clock, humanDuration, type LocalProblem, lightsout, type RuntimeLog } from "#events";
import type { Environment } from "../schema/secret.ts";
import type { Crashes } from "../wire/compose.ts";
import { openStateRecord } from "./failure-record.ts";

/** Crashes count as consecutive until a process has run for this long. */
const stableMs = 10 * 60_000;
/** After this many consecutive crashes, people are notified. */
const loopCrashes = 3;

/** Exists while a process runs. Only a stop signal removes it, so the next process finds it after a crash or a kill. */
const schema = z.object({ host: z.string(), pid: z.int().positive(), crashes: z.int(), isStable: z.boolean() });

/** Counts the processes before this one that ended without a stop signal. */
export interface CrashCount extends Crashes {
  /** Calls `start`. A start that rejects is no crash, and neither is any end after `stop` has aborted. */
  starting<Started>(start: () => Promise<Started>, stop: AbortSignal): Promise<Started>;
  /** Call it regularly. Once this process has run for long enough, the next crash is the first again. */
  noteUptime(): void;
}

interface Options {
  readonly env: Environment;
  readonly log: Pick<RuntimeLog, "note">;
  readonly clock: Clock;
}

/** Creates the count for a configuration file. */
export function createCrashCount(file: string, { clock, env, log }: Options): CrashCount {
  const record = openStateRecord("running", schema, file, env);
  const [host, { pid }] = [hostname(), process];
  const earlier = record.read();
  // In a container, each process gets the same id.
  const isOthers = earlier !== undefined && (earlier.host !== host || (earlier.pid !== pid && isRunning(earlier.pid)));
  const crashed = isOthers ? undefined : earlier;
  const crashes = crashed ? (crashed.isStable ? 0 : crashed.crashes) + 1 : 0;
  const started = Promise.withResolvers<void>();
  let startedAt: number | undefined;
  let isStable = false;
  let stopped: AbortSignal | undefined;

  const uptimeMs = (): number => clock.mono() - (startedAt ?? clock.mono());
  const write = (): void => {
    if (stopped?.aborted === false && !record.write({ host, pid, crashes, isStable }))
      log.note("warn", "repeated crashes will not be reported, because neither the state folder nor the temporary folder is writable");
  };
  const clear = (): void => {
    const now = record.read();
    if (now?.host === host && now.pid === pid) record.clear();
  };

  return {
    async starting(start, stop) {
      stopped = stop;
      stop.addEventListener("abort", clear);
      // Written first, because runs are replayed before the start has ended.
      if (!isOthers) write();
      const serving = await start().catch((error: unknown) => {
        if (crashed) record.write(crashed);
        else clear();
        throw error;
      });
      if (isOthers) write();
      startedAt = clock.mono();
      started.resolve();
      return serving;
    },
    noteUptime(): void {
      if (isStable || uptimeMs() < stableMs) return;
      isStable = true;
      write();
    },
    problems: () => (crashes >= loopCrashes && !isStable ? [problemOf(host, crashes)] : []),
    async allowsHeartbeat(detectionMs, signal) {
      // Waits instead of skipping, so that a restart leaves no longer gap than it must.
      if (startedAt === undefined && !signal.aborted)
        await Promise.race([started.promise, new Promise((resolve) => signal.addEventListener("abort", resolve))]);
      // One crash after a long uptime is no reason for an alarm.
      return startedAt !== undefined && (!crashed || crashed.isStable || uptimeMs() >= detectionMs);
    },
  };
}

const problemOf = (host: string, crashes: number): LocalProblem => ({
  kind: "crash-loop",
  subject: host,
  severity: "urgent",
  machines: [],
  what: `Lightsout on ${host} keeps restarting, so it may not detect or recover a failed machine`,
  why: `It crashed or was killed ${crashes} times in a row, with less than ${humanDuration(stableMs)} of uptime in between`,
  hands: "Find the cause in Lightsout's log, and check whether its host ran out of memory",
  commands: [lightsout("runs"), lightsout("doctor")],
});

/** A process of another user is not Lightsout: the id was reused. */
function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}
