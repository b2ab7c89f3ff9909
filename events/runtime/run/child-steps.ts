// Carries out `step.invoke` and its shorthands, such as `step.restart`: each sends one event, and waits for the run that handles it.

import { validEvent } from "../../bus/bus.ts";
import { stableId } from "../../catalogue/define-event.ts";
import { runCancelRequested } from "../../catalogue/operator.ts";
import { builtinEvents } from "../../catalogue/shadowing.ts";
import { type Child, requestSuffix } from "../../runs/child-request.ts";
import { type Entry, journalSubject, readJournal, runIdOf, runOfSource, sourceOfRun } from "../../runs/journal.ts";
import { hasActed, inheritedRuns, openObligations } from "../../runs/journal-queries.ts";
import { type Duration, milliseconds } from "../../util/duration.ts";
import { explain, LightsoutError, RefusedError, TerminalError } from "../../util/errors.ts";
import { canonical, isObject, present } from "../../util/json.ts";
import { elapsedSince } from "../../util/uptime.ts";
import { machineOf, type RunContext } from "../context.ts";
import { RunEnd } from "../control.ts";
import type { InvokeResult } from "../function-step.ts";
import { type ChildRequest, type ChildSteps, depthOf, NestingError, requestSteps, targetOf } from "./child-requests.ts";
import { type ChildEnd, childrenIn, cleanupIn, errorOfChild, hasBegun, resultOfChild } from "./children.ts";
import { claimMachine } from "./claim.ts";
import { emitEvent } from "./emit.ts";
import { isChange } from "./reason.ts";
import { returnedBy, storeResult } from "./returned.ts";
import type { Sleeps } from "./sleeps.ts";
import type { StepMemory } from "./step-memory.ts";
import { pauseOf, retryStore } from "./waits.ts";

type Requested = Entry & { readonly result: Child };
type Finished = Extract<Entry, { is: "finished" }>;

/** The end of any run wakes the waiting parent, so this interval is only a fallback. */
const recheckMs = 15_000;

/** A handler may catch a `NestingError` and continue, but only this often. */
const maxNestingFailures = 20;

/** The id of the event that cancels a child run which could not start in time. */
export const overdueId = (run: string): string => stableId("overdue", run);

/** A step that was renamed while the run was open finds its child run by this key, so the request is not sent twice. */
const keyOf = (child: Omit<Child, "run">): string => `${child.function}/${child.digest ?? child.machine}`;

/** Creates the steps that start child runs, for one pass of a handler. */
export function childSteps(memory: StepMemory, noteWork: Sleeps["noteWork"]): ChildSteps {
  const { context } = memory;
  const used = new Set<string>();
  let earlier: ReadonlyMap<string, readonly Child[]> | undefined;
  const carryOut = async (name: string, given: ChildRequest): Promise<InvokeResult> => {
    const step = `${name}${requestSuffix}`;
    noteWork(given.event.type, given.machine);
    await memory.enter(step, async () => {
      if (memory.done(step, true)) return;
      const target = targetOf(given, context.runtime.specs, context.spec);
      const request = { ...given, event: target.on };
      const child = { function: target.id, ...present({ machine: request.machine, digest: await digestOf(context, request) }) };
      earlier ??= Map.groupBy(childrenIn(context.journal.entries), keyOf);
      const renamed = earlier.get(keyOf(child))?.find(({ run }) => !used.has(run));
      await memory.record(step, renamed ?? { run: await startChild(context, name, request, target.id), ...child });
    });
    const requested = memory.done(step, true) as Requested;
    used.add(requested.result.run);
    return waitForChild(memory, name, requested, given);
  };
  let failures = 0;
  return requestSteps(context.spec, (name, given) =>
    carryOut(name, given).catch((error: unknown) => {
      // A retry under the same name fails because of that name.
      const isRetry = failures > 0 && error instanceof LightsoutError && error.code === "LO_STEP_TWICE";
      if ((error instanceof NestingError || isRetry) && ++failures > maxNestingFailures) endRecursion(memory, given.what);
      throw error;
    }),
  );
}

/** Fails the run in a way that its handler cannot catch. Otherwise each caller would start the recursion again. */
function endRecursion(memory: StepMemory, what: string): never {
  const reason = `${explain(new NestingError(what))}, and do not retry this error`;
  return memory.end({ kind: "finish", status: "failed", reason, nesting: "endless" });
}

/** Identifies the data of `step.invoke`, apart from its reason and its secrets. */
async function digestOf({ runtime }: RunContext, request: ChildRequest): Promise<string | undefined> {
  if (request.method !== "invoke") return undefined;
  const { data } = await validEvent(request.event, request.data);
  return stableId(canonical(runtime.secrets.mask(isObject(data) ? { ...data, reason: null } : data)));
}

/** Sends the request's event, and returns the id of the run that it starts in the function `target`. */
async function startChild(context: RunContext, step: string, request: ChildRequest, target: string): Promise<string> {
  const { journal, name, runtime } = context;
  const { data, event, isOrder, isRestart, machine, method, what } = request;
  // The child would wait for this run's reservations, and would not remove this run's cordon.
  if (hasActed(journal.entries) || openObligations(journal.entries).some(({ run }) => run === undefined || machine !== name.key)) {
    throw new TerminalError(
      `step "${step}" cannot start the ${what}, because this run has acted on ${name.key} or has cleanup pending there`,
      {
        hint: `Call step.${method} before your own actions, or from a function without acts. It cordons, drains and uncordons as needed`,
      },
    );
  }
  // A rollout for a misspelled pool would succeed without doing anything.
  if (method === "invoke" && builtinEvents.includes(event)) runtime.check?.(event, data);
  const provenance = { ...(!isOrder && { lsauto: true as const }), ...depthOf(request, context.event) };
  // A restart does not change the desired power state, so the guards refuse to restart a machine that is asleep or meant to be off.
  const { id, source } = await emitEvent(context, step, event, data, { provenance, takesEffect: !isRestart });
  return runIdOf(runtime.site, target, source, id);
}

async function waitForChild(memory: StepMemory, name: string, requested: Requested, request: ChildRequest): Promise<InvokeResult> {
  const { context } = memory;
  const { run } = requested.result;
  const { what } = request;
  await memory.enter(name, async () => {
    if (memory.done(name)) return;
    const finished = await withoutClaim(context, () => untilEnded(context, name, requested, request));
    if (finished) await recordEnd(memory, name, requested.result, finished);
    else await memory.record(name, { status: "failed", reason: `the function ${requested.result.function} was removed before it started` });
  });
  const end = memory.done(name)?.result as ChildEnd;
  if (end.nesting === "endless") endRecursion(memory, what);
  if (end.nesting) throw new NestingError(what);
  if (!end.cancelsParent) return resultOfChild(what, run, end);
  memory.cancellation = { error: errorOfChild(what, run, end), reason: `${end.reason} (while it waited for the ${what})` };
  throw memory.cancellation.error;
}

async function recordEnd(memory: StepMemory, name: string, child: Child, finished: Finished): Promise<void> {
  const { context } = memory;
  const { bus, secrets, site, specs, store } = context.runtime;
  const { code, nesting, status, reason = status } = finished;
  // Like any refused step, this step records no result. The refusal is journaled if the handler catches it.
  if (status === "refused") throw new RefusedError(reason, { hint: `For details: lightsout show ${child.run}` });
  const isBuiltin = specs.some(({ hasBackstop, id }) => id === child.function && hasBackstop);
  const entries = isBuiltin ? [] : (await retryStore(context, () => readJournal(store, journalSubject(child.function, child.run)))).entries;
  const cancels = status === "cancelled" ? await retryStore(context, () => bus.since(runCancelRequested, child.run, 0)) : [];
  const cancelsParent = cleanupIn(entries) !== undefined || cancels.some(({ event }) => runOfSource(site, event.source) === undefined);
  const hasResult = child.digest !== undefined && status === "ok";
  const end: ChildEnd = {
    status,
    reason,
    ...(hasResult && present({ code })),
    ...present({ nesting }),
    ...(cancelsParent && { cancelsParent }),
  };
  // A later restart by this run must also apply the changes of a function that it has invoked.
  const effect = entries.some(isChange) ? { effect: "change" as const } : {};
  await storeResult(
    () => memory.record(name, { ...end, ...(hasResult && returnedBy(finished, secrets)) }, effect),
    (whyLost) => memory.record(name, { ...end, whyLost }, effect),
  );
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

/** Returns the child's last entry, or `undefined` if its function was removed before it started. */
async function untilEnded(context: RunContext, step: string, requested: Requested, request: ChildRequest): Promise<Finished | undefined> {
  const { within } = request;
  const { control, journal, runtime } = context;
  const { clock, store } = runtime;
  const child = requested.result;
  const subject = journalSubject(child.function, child.run);
  const reason = `waiting for the ${request.what} (run ${child.run})`;
  await journal.append({ is: "waiting", step, reason, paused: true });
  const isRemoved = !runtime.specs.some(({ id }) => id === child.function);
  let isOverdue = false;
  for (;;) {
    const last = (await retryStore(context, () => store.log.last("journal", subject)))?.data as Entry | undefined;
    if (last?.is === "finished") {
      if (request.isRestart) endIfSkipped(context, last);
      return last;
    }
    if (!last && isRemoved) return undefined;
    if (within && !isOverdue && elapsedSince(requested, clock) >= milliseconds(within)) {
      isOverdue = true;
      await retryStore(context, () => cancelUnlessBegun(context, child, within));
    }
    const pauseMs = pauseOf(context, requested.at, recheckMs);
    context.show({ status: "waiting", reason, step, behind: child.run, nextWake: clock.now() + pauseMs });
    await control.wait(pauseMs);
    control.boundary();
  }
}

/** Ends the parent if its restart was skipped and it has done nothing else. Its next steps would report a restart that never happened. */
function endIfSkipped({ journal }: RunContext, { code, idle, reason = "" }: Finished): void {
  if (code !== "needless" || !idle) return;
  const hasEffects = childrenIn(journal.entries).length > 1 || journal.entries.some((entry) => entry.is === "done" && entry.effect);
  if (!hasEffects) throw new RunEnd({ kind: "finish", status: "ok", code, reason });
}

/**
 * Cancels an overdue child run, because nobody expects a restart a day after its alert. A run that has begun continues, so that it leaves
 * its machine in a known state.
 */
async function cancelUnlessBegun({ name, runtime }: RunContext, child: Child, within: Duration): Promise<void> {
  const { entries } = await readJournal(runtime.store, journalSubject(child.function, child.run));
  const spec = runtime.specs.find(({ id }) => id === child.function);
  if (hasBegun(spec, entries)) return;
  const wait = entries.findLast((entry) => entry.is === "waiting" || entry.is === "asked");
  const cause = wait?.is === "asked" ? `nobody approved it. The request was: ${wait.ask}` : (wait?.reason ?? "its run did not start");
  const data = { run: child.run, reason: `it could not start within ${within}: ${cause}` };
  await runtime.bus.publish(runCancelRequested, data, { id: overdueId(child.run), source: sourceOfRun(runtime.site, name.run) });
}
