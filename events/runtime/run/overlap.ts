// Implements the function option `skipIfRunning`.

import type { FunctionSpec } from "../../runs/function.ts";
import { type Entry, journalSubject, runOfSource } from "../../runs/journal.ts";
import type { Use } from "../../runs/reservations.ts";
import { createRecords } from "../../store/records.ts";
import { encodeToken } from "../../store/store.ts";
import type { RunContext, RunName, RuntimeContext } from "../context.ts";
import { RunEnd } from "../control.ts";
import { retryStore } from "./waits.ts";

/**
 * The records that list the open runs of one function for one key. Each run's journal decides whether the run is still open, so an entry
 * that a crash has left behind blocks nothing.
 */
const recordsOf = ({ store }: Pick<RuntimeContext, "store">) => createRecords<{ readonly uses: readonly Use[] }>(store.kv, "reservations");

/** Each tick of a schedule has its own key, so all ticks share one record. */
const keyOf = ({ id, on }: FunctionSpec, { key }: RunName): string => encodeToken(`running/${id}/${on.schedule ? on.type : key}`);

/** Ends a run before its first step if its function skips events, and has another open run for the same key. */
export async function skipIfRunning(context: RunContext): Promise<void> {
  const { name, spec } = context;
  const other = spec.skipIfRunning ? await retryStore(context, () => register(context)) : undefined;
  if (other === undefined) return;
  const reason = `skipped, because run ${other} of ${spec.id}${spec.on.schedule ? "" : ` for ${name.key}`} had not finished`;
  throw new RunEnd({ kind: "finish", status: "ok", code: "needless", reason, isSkipped: true });
}

/** Registers the run as open, or returns the id of the open run that it must be skipped for. */
async function register({ event, journal, name, runtime, spec }: RunContext): Promise<string | undefined> {
  const { clock, site, store } = runtime;
  const records = recordsOf(runtime);
  const key = keyOf(spec, name);
  const ended = new Set<string>();
  for (const { run } of (await records.get(key))?.value.uses ?? []) {
    const last = (await store.log.last("journal", journalSubject(spec.id, run)))?.data as Entry | undefined;
    if (last === undefined || last.is === "finished") ended.add(run);
  }
  // A run that began before its function had `skipIfRunning` must finish its work.
  const hasBegun = journal.entries.some(
    (entry) => entry.is === "intent" || entry.is === "obliged" || entry.is === "asked" || entry.is === "done",
  );
  // A function may continue its own work by emitting an event, so the emitting run does not block this one.
  const emitter = runOfSource(site, event.source);
  let other: string | undefined;
  await records.change(key, (now) => {
    const open = (now?.uses ?? []).filter(({ run }) => !ended.has(run));
    const isListed = open.some(({ run }) => run === name.run);
    const newest = open.at(-1)?.run;
    other = isListed || hasBegun || newest === emitter ? undefined : newest;
    return isListed || other !== undefined ? undefined : { uses: [...open, { run: name.run, at: clock.now() }] };
  });
  return other;
}

/** Removes a finished run from its record. Idempotent. */
export async function unregisterRun(runtime: Pick<RuntimeContext, "store">, spec: FunctionSpec, name: RunName): Promise<void> {
  await recordsOf(runtime).change(keyOf(spec, name), (now) => {
    const uses = now?.uses.filter(({ run }) => run !== name.run) ?? [];
    if (uses.length === (now?.uses.length ?? 0)) return undefined;
    return uses.length > 0 ? { uses } : null;
  });
}
