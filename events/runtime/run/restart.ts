// Carries out `step.restart`, `step.powerOff`, `step.powerOn` and `step.wake`: each starts a built-in runbook as a child run.

import { stableId } from "../../catalogue/define-event.ts";
import { runCancelRequested } from "../../catalogue/operator.ts";
import { type Entry, journalSubject, type RunStatus, readJournal, runIdOf, runOfSource, sourceOfRun } from "../../runs/journal.ts";
import { hasActed, inheritedRuns, openObligations } from "../../runs/journal-queries.ts";
import { type Duration, milliseconds } from "../../util/duration.ts";
import { DeniedError, RefusedError, TerminalError } from "../../util/errors.ts";
import { elapsedSince } from "../../util/uptime.ts";
import { machineOf, type RunContext } from "../context.ts";
import { RunEnd } from "../control.ts";
import { claimMachine } from "./claim.ts";
import { emitEvent } from "./emit.ts";
import { type Child, childrenIn, type MachineRequest, machineSteps, requestSuffix } from "./machine-requests.ts";
import type { StepMemory } from "./step-memory.ts";
import { pauseOf, retryStore } from "./waits.ts";

type ChildEnd = { readonly status: RunStatus; readonly reason: string };
type Finished = Extract<Entry, { is: "finished" }>;

/** The end of any run wakes the waiting parent, so this interval is only a fallback. */
const recheckMs = 15_000;

/** The id of the event that cancels a child run which could not start in time. */
export const overdueId = (run: string): string => stableId("overdue", run);

/** Creates the steps that start child runs, for one pass of a handler. */
export function childSteps(memory: StepMemory): ReturnType<typeof machineSteps> {
  const { context } = memory;
  const used = new Set<string>();
  let earlier: ReadonlyMap<string, readonly Child[]> | undefined;
  return machineSteps(context.runtime, context.spec, async (name, request) => {
    const step = `${name}${requestSuffix}`;
    await memory.enter(step, async () => {
      if (memory.done(step, true)) return;
      // A step that was renamed while the run was open finds its child run under the old name, so the request is not sent twice.
      earlier ??= Map.groupBy(childrenIn(context.journal.entries), (child) => `${child.function}/${child.machine}`);
      const renamed = earlier.get(`${request.runbook.id}/${request.machine}`)?.find(({ run }) => !used.has(run));
      await memory.record(step, renamed ?? (await startChild(context, name, request)));
    });
    const requested = memory.done(step, true) as Entry & { readonly result: Child };
    used.add(requested.result.run);
    return waitForChild(memory, name, requested, request);
  });
}

async function startChild(context: RunContext, step: string, request: MachineRequest): Promise<Child> {
  const { journal, name, runtime } = context;
  const { data, isOrder, machine, method, runbook, what } = request;
  // The child would wait for this run's reservations, and would not remove this run's cordon.
  if (hasActed(journal.entries) || openObligations(journal.entries).some(({ run }) => run === undefined || machine !== name.key)) {
    throw new TerminalError(
      `step "${step}" cannot start the ${what}, because this run has acted on ${name.key} or has cleanup pending there`,
      {
        hint: `Call step.${method} before your own actions, or from a function without acts. It cordons, drains and uncordons as needed`,
      },
    );
  }
  // A restart does not change the desired power state, so the guards refuse to restart a machine that is asleep or meant to be off.
  const { id, source } = await emitEvent(context, step, runbook.on, data, { isAuto: !isOrder, takesEffect: method !== "restart" });
  return { run: runIdOf(runtime.site, runbook.id, source, id), function: runbook.id, machine };
}

async function waitForChild(
  memory: StepMemory,
  name: string,
  requested: Entry & { readonly result: Child },
  request: MachineRequest,
): Promise<{ readonly run: string }> {
  const { context } = memory;
  const { run } = requested.result;
  const hint = `For details: lightsout show ${run}`;
  await memory.enter(name, async () => {
    if (memory.done(name)) return;
    const finished = await withoutClaim(context, () => untilEnded(context, name, requested, request));
    const end: ChildEnd = { status: finished.status, reason: finished.reason ?? finished.status };
    // Like any refused step, this step records no result. The refusal is journaled if the handler catches it.
    if (end.status === "refused") throw new RefusedError(end.reason, { hint });
    await memory.record(name, end);
  });
  const { reason, status } = (memory.done(name) as Entry & { readonly result: ChildEnd }).result;
  if (status === "ok") return { run };
  const Failure = status === "failed" ? TerminalError : status === "denied" ? DeniedError : RefusedError;
  throw new Failure(`The ${request.what} ended as ${status}: ${reason}`, { hint });
}

/** A run holds no claim while it waits for a child, which may need the same machine. */
async function withoutClaim<Result>(context: RunContext, wait: () => Promise<Result>): Promise<Result> {
  const { name, runtime, spec } = context;
  const claimed = machineOf(spec, name.key);
  if (claimed !== undefined) {
    await passOnMarks(context, claimed);
    await retryStore(context, () => runtime.claims.release(claimed, name.run));
  }
  const result = await wait();
  await claimMachine(context);
  return result;
}

/** Returns inherited marks to the ledger, so that a power-on removes the cordon of an earlier power-off. */
async function passOnMarks(context: RunContext, machine: string): Promise<void> {
  const { journal, name, runtime } = context;
  const obligations = openObligations(journal.entries).filter(({ run }) => run !== undefined);
  if (obligations.length === 0) return;
  const left = { run: name.run, obligations, before: inheritedRuns(journal.entries) };
  await retryStore(context, () => runtime.ledger.change(machine, (now) => (now.turn === name.run ? { ...now, left } : now)));
  for (const { kind } of obligations) await journal.append({ is: "cleared", kind });
}

async function untilEnded(
  context: RunContext,
  step: string,
  requested: Entry & { result: Child },
  request: MachineRequest,
): Promise<Finished> {
  const { control, journal, runtime } = context;
  const { clock, store } = runtime;
  const child = requested.result;
  const subject = journalSubject(child.function, child.run);
  const reason = `waiting for the ${request.what} (run ${child.run})`;
  await journal.append({ is: "waiting", step, reason, paused: true });
  let isOverdue = false;
  for (;;) {
    const last = (await retryStore(context, () => store.log.last("journal", subject)))?.data as Entry | undefined;
    if (last?.is === "finished") {
      await endWithChild(context, child, last, request);
      return last;
    }
    if (!isOverdue && elapsedSince(requested, clock) >= milliseconds(request.within)) {
      isOverdue = true;
      await retryStore(context, () => cancelUnlessBegun(context, child, request.within));
    }
    const pauseMs = pauseOf(context, requested.at, recheckMs);
    context.show({ status: "waiting", reason, step, behind: child.run, nextWake: clock.now() + pauseMs });
    await control.wait(pauseMs);
    control.boundary();
  }
}

/**
 * Ends the parent run in two cases. If an operator has cancelled the child run, the parent would otherwise continue with its next request.
 * If the parent's restart was skipped and the parent has done nothing else, its next steps would report a restart that never happened.
 */
async function endWithChild(context: RunContext, child: Child, end: Finished, { method, what }: MachineRequest): Promise<void> {
  const { journal, runtime } = context;
  const { code, idle, reason = "", status } = end;
  if (status === "cancelled") {
    const requests = await retryStore(context, () => runtime.bus.since(runCancelRequested, child.run, 0));
    if (requests.some(({ event }) => runOfSource(runtime.site, event.source) === undefined))
      throw new RunEnd({ kind: "finish", status, reason: `${reason} (while it waited for the ${what})` });
  }
  if (method !== "restart" || code !== "needless" || !idle) return;
  const hasEffects = childrenIn(journal.entries).length > 1 || journal.entries.some((entry) => entry.is === "done" && entry.effect);
  if (!hasEffects) throw new RunEnd({ kind: "finish", status: "ok", code, reason });
}

/**
 * Cancels an overdue child run, because nobody expects a restart a day after its alert. A run that has acted continues, so that it leaves
 * its machine in a known state.
 */
async function cancelUnlessBegun({ name, runtime }: RunContext, child: Child, within: Duration): Promise<void> {
  const { entries } = await readJournal(runtime.store, journalSubject(child.function, child.run));
  if (hasActed(entries)) return;
  const wait = entries.findLast((entry) => entry.is === "waiting" || entry.is === "asked");
  const cause = wait?.is === "asked" ? `nobody approved it. The request was: ${wait.ask}` : (wait?.reason ?? "its run did not start");
  const data = { run: child.run, reason: `it could not start within ${within}: ${cause}` };
  await runtime.bus.publish(runCancelRequested, data, { id: overdueId(child.run), source: sourceOfRun(runtime.site, name.run) });
}
