import { unsealedEvent } from "../../bus/secrets.ts";
import { stableId } from "../../catalogue/define-event.ts";
import { runParked, runReleased } from "../../catalogue/run.ts";
import { isBuiltinThat } from "../../catalogue/shadowing.ts";
import type { HandlerContext, Step } from "../../runs/function.ts";
import { crashedStep, replayable } from "../../runs/interruptions.ts";
import { type Entry, isFinished, RunLostError, type RunStatus, sourceOfRun } from "../../runs/journal.ts";
import { hasActed } from "../../runs/journal-queries.ts";
import { needlessCode, outcomeOfEnd, outcomeText } from "../../runs/outcome.ts";
import { stepTitle } from "../../runs/step-titles.ts";
import { isRecovery } from "../../state/incidents.ts";
import { milliseconds } from "../../util/duration.ts";
import { DeniedError, explain, isRejection, RefusedError } from "../../util/errors.ts";
import { elapsedBetween } from "../../util/uptime.ts";
import type { RunContext } from "../context.ts";
import { type End, RunEnd } from "../control.ts";
import { consequenceOf } from "../provenance.ts";
import { noAnswer } from "./approve.ts";
import { untilAvailable, untilUnblocked } from "./blocked.ts";
import { backInService, recordedEnd } from "./called-off.ts";
import { NestingError } from "./child-requests.ts";
import { claimMachine } from "./claim.ts";
import { afterCleanup } from "./cleanup.ts";
import { countedCrashes, isWaitingInStep, maxCrashes, noteExecuting } from "./crashes.ts";
import { withDiagnosis, withFailedAct } from "./diagnosis.ts";
import { conductOf, withLocation } from "./faults.ts";
import { epilogue } from "./finish.ts";
import { goOn, interruptIfNeeded, parkAfterCrashes, settleIntents } from "./interrupt.ts";
import { skipIfRunning } from "./overlap.ts";
import { appendFinished } from "./returned.ts";
import { createStepMemory, type StepMemory } from "./step-memory.ts";
import { createStep } from "./steps.ts";
import { explainPortError, watchedPorts } from "./unlisted-ports.ts";
import { persist } from "./waits.ts";
import { handlerChecks } from "./warnings.ts";

const unwritten = "cannot save the run's result";

/**
 * The state of a run after an execution: finished, parked until an operator decides, given up, or taken by another worker before this
 * worker began.
 */
export type RunLeft = "finished" | "parked" | "let-go" | "taken";

/** Executes a run that this worker owns until the run finishes, is parked or is given up. Never throws. */
export async function executeRun(context: RunContext): Promise<RunLeft> {
  const { runtime, journal, control, name } = context;
  try {
    const reached = await withDiagnosis(context, withFailedAct(context, await work(context)));
    const end = reached.kind === "finish" ? await backInService(context, reached) : reached;
    if (end.kind === "parked") {
      await announceParked(context);
      return "parked";
    }
    if (end.kind === "stopped") await release(context);
    if (end.kind !== "finish") return "let-go";
    if (!isFinished(journal.entries)) {
      // The position separates the requests that were made before the machine was back from those that were made after.
      const switches = isBuiltinThat(isRecovery, context.spec.on) || hasActed(journal.entries, "power-on");
      const position = switches && { position: await persist(context, unwritten, () => runtime.bus.position()) };
      await appendFinished(context, {
        is: "finished",
        status: end.status,
        ...(end.code && { code: end.code }),
        ...(end.result && { result: end.result }),
        ...(end.reason ? { reason: end.reason } : {}),
        ...(end.nesting && { nesting: end.nesting }),
        ...position,
        ...conductOf(context, end),
      });
    }
    await persist(context, unwritten, () => epilogue(runtime, context.spec, name, journal.entries));
    const last = journal.entries.at(-1);
    const outcome = last?.is === "finished" ? outcomeOfEnd(last) : { status: end.status };
    context.show({ status: "finished", reason: outcomeText(outcome), outcome });
    return "finished";
  } catch (error) {
    if (!(error instanceof RunLostError) && !control.signal.aborted) {
      runtime.log.note("error", `this instance stopped working on run ${name.run}: ${explain(error)}`, { run: name.run });
    }
    return "let-go";
  }
}

async function work(context: RunContext): Promise<End> {
  const { journal, control } = context;
  if (isFinished(journal.entries)) return { kind: "finish", status: "ok", reason: "" };
  const calledOff = recordedEnd(journal.entries);
  if (calledOff) return calledOff;
  try {
    const isInterrupted = await interruptIfNeeded(context);
    if (isParked(journal.entries) && !control.ended) return { kind: "parked" };
    const afterCrashes = await endAfterCrashes(context);
    if (afterCrashes) return afterCrashes;
    if (isInterrupted) {
      await settleIntents(context);
      // A run that has not acted may still be waiting for its machine, and does not need the claim to restart.
      const end = await runSteps(context, goOn, hasActed(journal.entries));
      if (end.kind !== "anew") return end;
    }
    return await runSteps(context, callHandler, true);
  } catch (error) {
    return endOfError(error);
  }
}

/** Parks or ends a run that may be causing Lightsout to crash, without calling its function. */
async function endAfterCrashes(context: RunContext): Promise<End | undefined> {
  const { control, journal } = context;
  if ((countedCrashes(journal.entries) ?? 0) >= maxCrashes)
    return control.ended?.kind === "finish" ? control.ended : parkAfterCrashes(context);
  const last = journal.entries.findLast((entry) => entry.is === "parked" || entry.is === "word");
  if (last?.step !== crashedStep) return undefined;
  if (last.is === "parked") return control.ended;
  return last.word === "abandon" ? { kind: "finish", status: "cancelled", reason: `abandoned by ${last.who}` } : undefined;
}

/** Executes the steps of a run, and returns how the run ends. */
type Steps = (context: RunContext, step: Step, memory: StepMemory) => Promise<End>;

async function runSteps(context: RunContext, steps: Steps, needsMachine: boolean): Promise<End> {
  const stopWatching = watchTimeout(context);
  try {
    if (needsMachine) {
      await untilUnblocked(context);
      await skipIfRunning(context);
    }
    if (context.spec.whyUnavailable) await untilAvailable(context);
    if (needsMachine) await claimMachine(context);
    await noteExecuting(context, !isWaitingInStep(context.journal.entries));
    for (;;) {
      const end = await runFromTop(context, steps);
      if (end.kind !== "replay") return end;
    }
  } finally {
    stopWatching();
  }
}

const callHandler: Steps = async (context, step, memory) => {
  const { control, runtime, spec } = context;
  // The handler gets a copy of the event, because the guards decide by the envelope of the original.
  const event = unsealedEvent(runtime.secrets, context.event);
  const checks = spec.declaration && { checks: handlerChecks(memory) };
  const summary = await spec.handler({ event, step, ports: watchedPorts(context), ...checks } as unknown as HandlerContext);
  // Code without type checks may return anything, and `run-finished` takes only text.
  const reason = typeof summary === "string" ? summary : "";
  return control.ended?.kind === "stopped" ? control.ended : { kind: "finish", status: "ok", reason };
};

async function runFromTop(context: RunContext, steps: Steps): Promise<End> {
  const memory = createStepMemory(context);
  let end: End;
  try {
    const working = steps(context, createStep(memory), memory);
    end = await (context.spec.hasBackstop ? working : Promise.race([working, memory.abandoned]));
  } catch (error) {
    end = withLocation(endOfError(explainPortError(context, error) ?? error), error, context);
  }
  if (end.kind === "finish") end = afterCleanup(withCode(end, memory), memory);
  if (memory.open) end = await endOpenStep(memory, memory.open, end);
  return memory.over ? endOfError(memory.over) : end;
}

/**
 * Adds the outcome code to a run's end: the code from `step.endsAs`, unless something else has ended the run, or `unanswered` if an
 * approval request timed out.
 */
function withCode(end: Extract<End, { kind: "finish" }>, { code, context, result }: StepMemory): End {
  if (end.status === "ok" && result) return { ...end, ...(code && { code }), result };
  if (end.status !== "denied") return code && (end.status === "ok" || end.status === "failed") ? { ...end, code } : end;
  return context.journal.entries.findLast((entry) => entry.is === "decided")?.who === noAnswer ? { ...end, code: "unanswered" } : end;
}

/** Ends a step that the handler did not await, at the step's next boundary. Nothing of a run may continue after the run's end. */
async function endOpenStep({ context: { control } }: StepMemory, open: NonNullable<StepMemory["open"]>, end: End): Promise<End> {
  const failure: End = { kind: "finish", status: "failed", reason: `step "${open.name}" was not awaited: await every step` };
  control.end(end.kind === "finish" && end.status !== "ok" ? end : failure);
  await open.ended;
  return control.ended ?? end;
}

export function endOfError(error: unknown): End {
  if (error instanceof RunEnd) return error.end;
  if (error instanceof RunLostError) throw error;
  if (error instanceof NestingError) return { kind: "finish", status: "failed", reason: explain(error), nesting: "too-deep" };
  const status: RunStatus = error instanceof DeniedError ? "denied" : error instanceof RefusedError ? "refused" : "failed";
  if (error instanceof RefusedError && error.code === needlessCode)
    return { kind: "finish", status, reason: explain(error), code: "needless" };
  return { kind: "finish", status, reason: explain(error), ...(isRejection(error) && { code: "rejected" }) };
}

/** Whether the run is parked until an operator decides. After a restore the run is parked again, so that no earlier decision counts. */
export function isParked(entries: readonly Entry[]): boolean {
  const parked = entries.findLastIndex((entry) => entry.is === "parked");
  const ends = (entry: Entry): boolean =>
    entry.is === "word" || entry.is === "finished" || (entry.is === "interrupted" && entry.cause === "restored");
  return parked !== -1 && !entries.slice(parked).some(ends);
}

async function announceParked(context: RunContext): Promise<void> {
  const { journal, name, runtime, spec } = context;
  const parked = journal.entries.findLast((entry) => entry.is === "parked");
  if (parked?.is !== "parked") return;
  context.show({ status: "parked", reason: parked.reason, step: parked.step });
  const machine = spec.acts.length > 0 ? { machine: name.key } : {};
  await persist(context, unwritten, () =>
    runtime.bus.publish(
      runParked,
      { run: name.run, function: name.function, ...machine, step: parked.step, reason: parked.reason, undo: [...parked.undo] },
      {
        id: stableId("parked", name.run, parked.id),
        source: sourceOfRun(runtime.site, name.run),
        ...consequenceOf(runtime, journal.entries),
      },
    ),
  );
}

/** Releases the run and informs all workers, so that another one takes it immediately. This worker may take minutes to stop. */
async function release({ journal, name, runtime }: RunContext): Promise<void> {
  await journal.append({ is: "released" });
  const id = stableId("released", journal.entries.at(-1)?.id ?? "");
  const source = sourceOfRun(runtime.site, name.run);
  // If no worker receives this event, the run is found when this worker's lease has ended.
  await runtime.bus.publish(runReleased, { run: name.run, function: name.function }, { id, source }).catch(() => undefined);
}

/** Ends the run when its working time is used up. Waiting for people, guards, a machine or another worker does not count. */
function watchTimeout({ runtime: { clock, workTimer }, spec, journal, control }: RunContext): () => void {
  const limit = milliseconds(spec.timeout);
  let used = workedMs(replayable(journal.entries));
  let before = clock.mono();
  return workTimer.join(() => {
    const now = clock.mono();
    // Adds at most 10 s per call, because a suspended process did not work in the meantime.
    if (!isPaused(journal.entries)) used += Math.min(now - before, 10_000);
    before = now;
    if (used < limit) return;
    const doing = journal.entries.findLast((entry) => "step" in entry);
    const where = doing && "step" in doing ? ` at "${stepTitle(spec, doing.step)}"` : "";
    control.end({ kind: "finish", status: "failed", reason: `timed out after ${spec.timeout}${where}` });
  });
}

const pausing: readonly Entry["is"][] = ["fenced", "released", "judged"];

/** Whether the run is in a wait that does not count as working time. A takeover or a repeated guard check does not end such a wait. */
function isPaused(entries: readonly Entry[]): boolean {
  const last = entries.findLast((entry) => !pausing.includes(entry.is));
  if (last?.is === "waiting") return last.paused === true || last.untimed === true || last.event !== undefined;
  return last?.is === "asked" || last?.is === "parked";
}

/** How long earlier workers have worked on the run. Only the time between two entries of the same worker counts, because clocks differ. */
function workedMs(entries: readonly Entry[]): number {
  return entries.reduce((sum, entry, index) => {
    const before = entries[index - 1];
    const counts = before && before.by === entry.by && !isPaused(entries.slice(0, index));
    return counts ? sum + Math.max(0, elapsedBetween(before, entry)) : sum;
  }, 0);
}
