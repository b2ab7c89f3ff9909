import { randomUUID } from "node:crypto";
import { hostname } from "node:os";
import { z } from "zod";
import type { Alert, DirectMessages, OpenMessages } from "#adapters/notify/direct.ts";
import { type Clock, explain, LightsoutError, type RuntimeLog, renderProblem, runController, type Stop } from "#events";
import type { Environment } from "../schema/secret.ts";
import type { Crashes } from "../wire/compose.ts";
import { createCrashCount } from "./crash-count.ts";
import { openStateRecord } from "./failure-record.ts";

const requestMs = 20_000;
/** A failure is over when Lightsout has run for this long. So a process that fails right after each start notifies once. */
const stableMs = 60_000;
const retryMs = 30_000;

/** Who was notified. */
const schema = z.object({ incident: z.string(), sent: z.record(z.string(), z.object({ id: z.string(), reference: z.string() })) });

/** Notifies `urgent` that Lightsout cannot run or keeps restarting: once, however often a supervisor restarts it. */
export interface FailureNotice {
  /** Reports repeated crashes, then calls `start`, and reports its failure before it rejects. */
  starting<Started>(start: (crashes: Crashes) => Promise<Started>, stop: AbortSignal): Promise<Started>;
  /** Reports a failure. `what` follows "Lightsout on <host>". Returns false if the next process would report it again. */
  report(what: string, error: unknown): Promise<boolean>;
  /** Resolves the messages about an earlier failure when this process has run for a while. */
  resolveWhenStable(): Stop;
}

interface Options {
  readonly env: Environment;
  readonly log: Pick<RuntimeLog, "note">;
  readonly clock: Clock;
}

/** Creates the notice for a configuration file, which may be invalid. */
export function createFailureNotice(file: string, { clock, env, log }: Options): FailureNotice {
  const record = openStateRecord("failed", schema, file, env);
  const crashes = createCrashCount(file, { clock, env, log });
  const earlier = record.read();
  const open: OpenMessages = new Map(Object.entries(earlier?.sent ?? {}));
  let incident = earlier?.incident;

  // A start that succeeds loads none of this.
  async function connect(): Promise<DirectMessages | undefined> {
    const { readUrgentRecipients } = await import("./urgent-recipients.ts");
    const { createDirectMessages } = await import("#adapters/notify/direct.ts");
    const recipients = await readUrgentRecipients(file, env, log);
    return recipients.length === 0 ? undefined : createDirectMessages(recipients, open, log);
  }

  async function raise(alert: Alert): Promise<boolean> {
    const messages = await connect();
    if (!messages) return true;
    incident ??= randomUUID();
    await messages.raise(incident, alert, AbortSignal.timeout(requestMs));
    return record.write({ incident, sent: Object.fromEntries(open) });
  }

  function report(what: string, error: unknown): Promise<boolean> {
    const text = `Lightsout on ${hostname()} ${what}. It cannot recover machines until it is running again`;
    return raise({ text, lines: explain(error).split("\n").filter(Boolean).slice(0, 5) });
  }

  /** Returns whether Lightsout keeps restarting. */
  async function reportCrashes(): Promise<boolean> {
    const [problem] = crashes.problems();
    if (!problem) return false;
    const { hands, help, what, why } = renderProblem(problem);
    await raise({ text: what, lines: [why, hands].filter((line) => line !== undefined), help });
    return true;
  }

  async function resolve(stop: AbortSignal): Promise<void> {
    if (incident === undefined) return;
    // Cleared first: a message that cannot be edited must not suppress the next failure's.
    record.clear();
    await (await connect())?.resolve(AbortSignal.any([stop, AbortSignal.timeout(requestMs)]));
    if (open.size === 0) incident = undefined;
  }

  return {
    report,
    async starting(start, stop) {
      // Before the start, because the next crash may come faster than a message.
      await reportCrashes().catch((error: unknown) => log.note("warn", `cannot report the repeated crashes: ${explain(error)}`));
      for (;;) {
        try {
          return await crashes.starting(() => start(crashes), stop);
        } catch (error) {
          const isRunningAlready = error instanceof LightsoutError && error.code === "LO_STORE_OWNED";
          if (isRunningAlready || (await report("cannot start", error))) throw error;
          // Only this process knows who was notified, so it retries instead of the supervisor.
          log.note("error", `cannot start, retrying in ${retryMs / 1000} s: ${explain(error)}`);
          await clock.sleep(retryMs, stop).catch(() => Promise.reject(error));
        }
      }
    },
    resolveWhenStable: () =>
      runController(
        { clock, log },
        {
          name: "failure-notice",
          task: "report that it is running again",
          runsOn: "all",
          firstAfterMs: stableMs,
          everyMs: stableMs,
          async reconcile({ signal }): Promise<void> {
            crashes.noteUptime();
            if (!(await reportCrashes())) await resolve(signal);
          },
        },
      ),
  };
}
