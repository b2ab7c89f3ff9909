import { replayable } from "../../runs/interruptions.ts";
import { type Obligation, RunLostError } from "../../runs/journal.ts";
import { isDrain } from "../../runs/step-names.ts";
import { backoffMs } from "../../util/backoff.ts";
import { DeniedError, explain, LightsoutError, RefusedError, TerminalError } from "../../util/errors.ts";
import { eitherSignal } from "../../util/time-limits.ts";
import { elapsedSince } from "../../util/uptime.ts";
import type { RunContext } from "../context.ts";
import { RunEnd } from "../control.ts";
import { judge, wouldHold } from "./ask-guards.ts";
import { inSlot, unlessEnded } from "./limited-work.ts";
import { gateDeadlineMs } from "./perform.ts";
import { needlessEnd } from "./restarted.ts";
import { explainPortError } from "./unlisted-ports.ts";
import { outage, outageMs, retryStore, showWait } from "./waits.ts";

/** Records a mark before it is set. The guards are asked first, because a machine with trust `observe` must not even be cordoned. */
export async function recordMark(context: RunContext, step: string, leaves: Obligation): Promise<void> {
  await untilAllowed(context, step, `before ${leaves.kind}`);
  await context.journal.append({ is: "obliged", obligation: leaves });
}

/** Waits until every guard allows the function's first act. */
async function untilAllowed(context: RunContext, step: string, seen: string): Promise<void> {
  const [verb] = context.spec.acts;
  const act = verb && { machine: context.name.key, verb };
  while (act && !(await judge(context, step, act, { is: "not-done", seen }))) context.control.boundary();
}

/** How often the guards are asked while guarded work is running. */
const guardEveryMs = 5000;

/** Runs `work`, aborts it when a guard no longer allows it, and starts it again when all guards do. */
export async function underGuard<Result>(context: RunContext, step: string, work: (halt: AbortSignal) => Promise<Result>): Promise<Result> {
  const { clock } = context.runtime;
  // An error here means that the run has ended, which stops the work too.
  const mayCallOff = async () => isDrain(step) && (await needlessEnd(context).catch(() => undefined)) !== undefined;
  for (;;) {
    await untilAllowed(context, step, "before the work");
    const halt = new AbortController();
    const done = new AbortController();
    const watching = (async () => {
      while (!done.signal.aborted) {
        await clock.sleep(guardEveryMs, done.signal).catch(() => undefined);
        if (!done.signal.aborted && ((await wouldHold(context, step)) || (await mayCallOff())))
          return halt.abort(new LightsoutError("LO_HELD", "blocked by a guard"));
      }
    })();
    try {
      return await work(halt.signal);
    } catch (error) {
      if (!halt.signal.aborted) throw error;
    } finally {
      done.abort("done");
      await unlessEnded(context, () => watching);
    }
  }
}

/** Runs `work` up to `attempts` times; failures are journaled and count across restarts. */
export async function withAttempts<Result>(
  context: RunContext,
  step: string,
  work: (signal: AbortSignal, showWait: (reason: string) => Promise<void>) => Promise<Result> | Result,
  how: { attempts: number; timeoutMs: number; marks: boolean; halt: AbortSignal | undefined },
): Promise<Result> {
  const { attempts, timeoutMs, marks, halt } = how;
  const { journal, runtime, control } = context;
  let failed = replayable(journal.entries).filter((entry) => entry.is === "failed" && entry.step === step).length;
  let tries = failed;
  const tryOnce = (signal: AbortSignal) => {
    const nextWake = runtime.clock.now() + timeoutMs;
    return work(halt ? eitherSignal(signal, halt) : signal, (reason) => showWait(context, { step, reason, nextWake }, signal));
  };
  for (;;) {
    control.boundary();
    try {
      return await inSlot(context, timeoutMs, tryOnce, { first: marks ? () => confirmOwnership(context) : undefined });
    } catch (error) {
      control.boundary();
      if (halt?.aborted) throw error;
      const mistake = explainPortError(context, error);
      if (mistake) throw mistake;
      const final = error instanceof TerminalError || error instanceof RefusedError || error instanceof DeniedError;
      if (error instanceof RunEnd || error instanceof RunLostError || final) throw error;
      tries += 1;
      if (!(await waitsForCluster(context, step, error))) {
        failed += 1;
        await journal.append({ is: "failed", step, attempt: failed, error: explain(error) });
        if (failed >= attempts) throw error;
      }
      const pause = backoffMs(1000, tries - 1, 30_000);
      context.show({ status: "waiting", reason: `${step}: ${explain(error)}; trying again`, step, nextWake: runtime.clock.now() + pause });
      const again = runtime.clock.mono() + pause;
      while (runtime.clock.mono() < again) {
        await control.wait(again - runtime.clock.mono());
        control.boundary();
      }
    }
  }
}

/**
 * Whether the work failed because the cluster is unreachable after the run had begun to act. Such a failure does not count as an attempt.
 * Throws the error if the outage lasts longer than `outageMs`.
 */
async function waitsForCluster(context: RunContext, step: string, error: unknown): Promise<boolean> {
  const away = outage(context, error);
  if (away === undefined) return false;
  const last = context.journal.entries.at(-1);
  if (last?.is !== "waiting" || last.step !== step || !last.paused)
    await context.journal.append({ is: "waiting", step, reason: away, paused: true, outage: true });
  else if (elapsedSince(last, context.runtime.clock) > outageMs) throw error;
  return true;
}

/**
 * Resolves when the store has just confirmed that this worker owns the run. A worker that was suspended must not set or clear a mark after
 * another worker has taken the run over.
 */
async function confirmOwnership(context: RunContext): Promise<void> {
  const { journal, name, runtime } = context;
  const { clock } = runtime;
  for (;;) {
    let asked = { mono: 0, wall: 0 };
    const ours = await retryStore(context, () => {
      asked = { mono: clock.mono(), wall: clock.now() };
      return journal.stillOurs();
    });
    if (!ours) throw new RunLostError(name.run);
    if (Math.max(clock.mono() - asked.mono, clock.now() - asked.wall) < gateDeadlineMs) return;
  }
}
