import type { StoredEvent } from "../../bus/bus.ts";
import type { Lane } from "../../catalogue/define-event.ts";
import type { FunctionSpec } from "../../runs/function.ts";
import { createJournal, type Entry, journalSubject, RunLostError, runIdOf } from "../../runs/journal.ts";
import { eventInSummary } from "../../runs/runs.ts";
import { encodeToken, type LogRecord, type Stop } from "../../store/store.ts";
import type { Json } from "../../util/json.ts";
import { eventFor } from "../provenance.ts";
import { poolOf } from "../run/slots.ts";
import { triggers } from "./admission.ts";
import type { WorkerParts } from "./takeover.ts";

/**
 * How many events are processed at the same time, each with its own acknowledgement. Operators' events are processed one by one, in order.
 */
const concurrency: Readonly<Record<Lane, number>> = { op: 1, std: 512 };

/** The durable consumers of the events, one for each lane. */
export const intakeConsumers = Object.entries(concurrency).map(([lane, atOnce]) => ({
  name: `intake-${lane}`,
  filter: `${lane}.>`,
  atOnce,
}));

/**
 * Starts a run for each stored event and each function that listens to it. An event is acknowledged only when all its runs have started. An
 * event that cannot be read becomes a dead letter with the reason.
 */
export async function startIntake(parts: WorkerParts): Promise<Stop> {
  const results = await Promise.allSettled(
    intakeConsumers.map(({ atOnce, filter, name }) =>
      parts.runtime.store.log.consume("events", filter, name, (record) => take(parts, record), atOnce),
    ),
  );
  const stop: Stop = async () => {
    await Promise.all(results.map((result) => result.status === "fulfilled" && result.value()));
  };
  const failed = results.find((result) => result.status === "rejected");
  if (!failed) return stop;
  // The other consumers would keep taking events for a worker that never started.
  await stop();
  throw failed.reason;
}

async function take(parts: WorkerParts, record: LogRecord): Promise<void> {
  const { leased, runtime } = parts;
  const item = runtime.bus.read(record);
  if ("unusable" in item) {
    const content = { reason: item.unusable, event: record.data };
    await runtime.store.log.append("dead", `unusable.${encodeToken(record.subject)}`, content as unknown as Json, {
      id: `dead/${record.seq}`,
    });
    runtime.log.note("warn", `event ${record.seq} was moved to the dead letters: ${item.unusable}`);
    return;
  }
  await leased();
  const start = (spec: FunctionSpec): Promise<void> =>
    begin(parts, spec, item).catch((error: unknown) => {
      // The run may have been added to the index again after its end. If another worker has acknowledged the event, only an orphan scan
      // removes that entry.
      parts.orphans.request();
      throw error;
    });
  await Promise.all(runtime.specs.filter((spec) => triggers(spec, item.event)).map(start));
}

/**
 * Starts a run: writes an index entry and the first entry of the run's journal, which must be empty. Resolves when both are durable,
 * whether this worker wrote them or another. Only then is the event acknowledged, so no started run can be lost: if the event is delivered
 * again, missing writes are repeated.
 *
 * A run that acts is in the index before its journal begins, because guards read the index. A run that does not act is usually quick, so it
 * is added to the index only when it has ended or takes longer.
 */
async function begin(parts: WorkerParts, spec: FunctionSpec, item: StoredEvent): Promise<void> {
  const { active, halted, orphans, runs, runtime, signals } = parts;
  const { store, clock } = runtime;
  const worker = runtime.worker();
  const event = eventFor(spec, item.event);
  const blocked = await parts.admission(spec, event);
  const key = spec.on.remote ? event.subject : spec.on.key(event.data);
  const run = runIdOf(runtime.site, spec.id, item.event.source, item.event.id);
  const subject = journalSubject(spec.id, run);
  const list = () => {
    const at = new Date(clock.now()).toISOString();
    const name = { run, function: spec.id, key, subject, event: eventInSummary(item.event, spec.on), worker };
    return runs.begin({ ...name, status: "queued", reason: "accepted", nextWake: at, startedAt: at, updatedAt: at, obligations: [] });
  };
  // Operators' events are processed one by one, so the next event must not wait until this run has ended.
  // Nor must the events of recoveries wait behind a site's runs that are themselves waiting for a slot.
  const pool = poolOf({ event, runtime, spec });
  const mustWait = pool !== undefined && runtime.slots.isFull(spec.on.lane, pool);
  const listedLater = spec.acts.length === 0 && spec.on.lane !== "op" && !mustWait;
  const revision = listedLater ? 0 : await list();
  const journal = createJournal({ store, clock, worker, run, subject, entries: [], last: 0, signal: halted });
  const of = { function: spec.id, revision: spec.revision ?? 0 };
  const started = { is: "started", ...of, key, event: event as never, position: item.position, ...(blocked && { blocked }) } as const;
  const ours = await journal.append(started).then(
    () => true,
    (error: unknown) => {
      // The run was already started, by this worker or another, and the event was delivered again.
      if (error instanceof RunLostError && !halted.aborted) return false;
      throw error;
    },
  );
  if (!ours) {
    if (listedLater && (await runs.hasFinished({ key, run }))) return;
    if (listedLater) await list();
    // If a run ended long ago, only the last entry of its journal is left. Such a run does not start again.
    const [first] = await store.log.read("journal", subject, { limit: 1 });
    const isPurged = (first?.data as unknown as Entry | undefined)?.is === "finished";
    if (isPurged || (await runs.hasFinished({ key, run }))) await runs.drop(run);
    else orphans.request();
    return;
  }
  runtime.log.fact({ run, function: spec.id, key }, started);
  if (halted.aborted || worker !== runtime.worker()) {
    orphans.request();
    throw new RunLostError(run);
  }
  // The run may already be cancelled, because its id is known as soon as its event is accepted.
  await active.take(spec, { run, subject, entries: [...journal.entries], last: journal.last(), revision }, signals.catchUp);
}
