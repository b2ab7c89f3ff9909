import type { StoredEvent } from "../../bus/bus.ts";
import { stableId } from "../../catalogue/define-event.ts";
import { runCancelRequested } from "../../catalogue/operator.ts";
import { runSuperseded } from "../../catalogue/run.ts";
import { isEventOf } from "../../catalogue/shadowing.ts";
import type { FunctionSpec } from "../../runs/function.ts";
import { type Entry, readJournal, runOfSource, sourceOfRun } from "../../runs/journal.ts";
import { lastDisruption, openObligations } from "../../runs/journal-queries.ts";
import { createRuns, type RunSummary } from "../../runs/runs.ts";
import { encodeToken } from "../../store/store.ts";
import type { RunContext, RunName, RuntimeContext } from "../context.ts";
import type { End } from "../control.ts";
import { alertResolved } from "./called-off.ts";
import { isResolved } from "./reason.ts";

/** Returns how an event in the store ends this run, if there is such an event. The run's worker may not have received it yet. */
export async function requestedEnd(context: RunContext): Promise<End | undefined> {
  const { name, position, runtime, spec } = context;
  const { bus } = runtime;
  const events: readonly StoredEvent[][] = await Promise.all([
    bus.since<unknown>(runCancelRequested as never, name.run, position),
    bus.since<unknown>(runSuperseded as never, name.run, position),
    ...(spec.cancelOn ? [bus.since(spec.cancelOn, name.key, position)] : []),
  ]);
  const [first] = events.flat().sort((a, b) => a.position - b.position);
  if (first) return endOf(first, spec, name, runtime.site);
  return (await isResolved(context)) ? alertResolved : await parentCancelled(context);
}

/**
 * Whether the run has taken its machine down, and so must bring it back. An upgrade that is installed but not yet booted has not taken the
 * machine down.
 */
function mustBringBack(entries: readonly Entry[]): boolean {
  const isPending = openObligations(entries).some(({ kind }) => kind === "pending-upgrade");
  return lastDisruption(isPending ? entries.filter((entry) => entry.is !== "intent" || entry.verb !== "upgrade") : entries) !== undefined;
}

/** Ends a child run if a person has cancelled its parent. A child run that has already taken its machine down continues. */
async function parentCancelled({ event, journal, runtime: { site, store } }: RunContext): Promise<End | undefined> {
  const by = runOfSource(site, event.source);
  if (by === undefined || mustBringBack(journal.entries)) return undefined;
  // This runs before every act, so the journals of all runs are searched only if the parent is not among the open runs.
  const open = await createRuns(store).unfinished(by);
  const [subject] = open ? [open.subject] : await store.log.subjects("journal", `*.${encodeToken(by)}`);
  const last = subject === undefined ? undefined : ((await store.log.last("journal", subject))?.data as Entry | undefined);
  if (last?.is !== "finished" || last.status !== "cancelled") return undefined;
  return { kind: "finish", status: "cancelled", reason: `parent run ${by} was cancelled ${last.reason ?? ""}`.trim() };
}

/**
 * Cancels the child runs of a cancelled run, except those that must bring their machine back. Idempotent.
 *
 * @param cleanupSteps the runs that these steps have started continue too
 */
export async function cancelChildren(
  runtime: Pick<RuntimeContext, "bus" | "picture" | "site" | "store">,
  { run }: RunName,
  reason: string | undefined,
  cleanupSteps: readonly string[],
): Promise<void> {
  const { bus, picture, site, store } = runtime;
  const source = sourceOfRun(site, run);
  const spared = new Set(cleanupSteps.map((step) => stableId(run, step)));
  for (const { value } of (await picture.records<RunSummary>("runs")).values()) {
    if (value.event?.source !== source || value.status === "finished" || spared.has(value.event.id)) continue;
    if (mustBringBack((await readJournal(store, value.subject)).entries)) continue;
    const about = { run: value.run, reason: `the parent run was cancelled ${reason ?? ""}`.trim() };
    await bus.publish(runCancelRequested, about, { id: stableId("cancelled with", run, value.run), source });
  }
}

/**
 * Returns how this event ends a run, if it does. Without `spec` (the function no longer exists), only events about the run itself count.
 */
export function endOf(
  { event }: StoredEvent,
  spec: FunctionSpec | undefined,
  name: RunName,
  site: string,
): Extract<End, { kind: "finish" }> | undefined {
  if (event.subject === name.run && isEventOf(runCancelRequested, event)) {
    const { reason } = event.data as { reason?: string };
    const sender = runOfSource(site, event.source);
    const by = event.lsactor ?? (sender === undefined ? event.source : `run ${sender}`);
    return { kind: "finish", status: "cancelled", reason: `by ${by}${reason ? `: ${reason}` : ""}` };
  }
  if (event.subject === name.run && isEventOf(runSuperseded, event)) {
    const { by, function: who, urgent } = event.data as { by: string; function: string; urgent?: true };
    return { kind: "finish", status: "superseded", reason: `${who} (run ${by}) took over ${name.key}`, ...(urgent && { urgent }) };
  }
  const cancels = spec?.cancelOn !== undefined && isEventOf(spec.cancelOn, event) && event.subject === name.key;
  return cancels ? { kind: "finish", status: "cancelled", reason: `${event.type} arrived` } : undefined;
}
