import type { Scorecard, ShadowRow } from "#adapters/operator/port.ts";
import { builtinTypeOf, type Entry, isRecovery, nodeLost, nodeReady, type RunSummary, readJournal, type Worker } from "#events";

/** A run and its journal. */
interface Kept {
  readonly summary: RunSummary;
  readonly entries: readonly Entry[];
}

/** A run that only observed. */
interface Observed extends Kept {
  /** When its Node was next Ready. */
  readonly ready?: { readonly received: number } | undefined;
  readonly incident?: string | undefined;
}

const isLoss = ({ summary }: Kept): boolean => builtinTypeOf(summary.event) === nodeLost.type;
/** Only a machine that was down can come back. Healthy machines are also reported Ready, for example after each reload. */
const wasDown = ({ event }: RunSummary): boolean => isRecovery(builtinTypeOf(event) ?? "");

/**
 * Keeps the first run for each failure. A reload or a released hold starts another recovery attempt for the same incident. An alert names
 * no incident, so its run belongs to the same failure unless the Node became Ready in between.
 */
function oncePerLoss(runs: readonly Observed[]): Observed[] {
  const previous = new Map<string, Observed>();
  return runs
    .toSorted((one, other) => Date.parse(one.summary.startedAt) - Date.parse(other.summary.startedAt))
    .filter((run) => {
      const key = `${run.summary.function} ${run.summary.key}`;
      const last = previous.get(key);
      previous.set(key, run);
      if (!last || !isLoss(run)) return true;
      return run.incident && last.incident ? run.incident !== last.incident : run.ready?.received !== last.ready?.received;
    });
}

/**
 * What Lightsout would have done where trust is `observe`, and what happened afterwards: the machine came back by itself, a later run acted
 * on it, or it is still down. Reads the journals of the last `days`; purged journals are missing.
 */
export async function scorecard({ runs, runtime }: Worker, days: number): Promise<Scorecard> {
  const from = runtime.clock.now() - days * 86_400_000;
  const recent: RunSummary[] = [];
  for await (const run of runs.newest()) {
    if (run.status === "finished" && Date.parse(run.updatedAt) < from) break;
    if (Date.parse(run.startedAt) >= from) recent.push(run);
  }
  const kept = await Promise.all(
    recent.map(async (summary): Promise<Kept> => ({ summary, entries: (await readJournal(runtime.store, summary.subject)).entries })),
  );
  const observed = await Promise.all(kept.filter(({ entries }) => statusOf(entries) === "observed").map(withReturn));
  const byMachine = Map.groupBy(kept, ({ summary }) => summary.key);
  const rows = oncePerLoss(observed).map((one) => rowOf(one, byMachine.get(one.summary.key) ?? []));
  rows.sort((a, b) => (a.at < b.at ? -1 : 1));
  const count = (then: ShadowRow["then"]) => rows.filter((row) => row.then === then).length;
  const totals = {
    decided: rows.length,
    cameBackAlone: count("came-back-alone"),
    switchedLater: count("switched-later"),
    heldBack: rows.filter(({ heldBackBy }) => heldBackBy.length > 0).length,
    open: count("open"),
  };
  return { days, totals, rows };

  async function withReturn(run: Kept): Promise<Observed> {
    const [started] = run.entries;
    if (started?.is !== "started" || !wasDown(run.summary)) return run;
    const [ready] = await runtime.bus.since(nodeReady, run.summary.key, started.position);
    return { ...run, ready, incident: isLoss(run) ? (started.event.data as { incident?: string }).incident : undefined };
  }

  function rowOf({ summary, entries, ready }: Observed, ofMachine: readonly Kept[]): ShadowRow {
    const { run, function: functionId, key: machine } = summary;
    const ended = entries.at(-1);
    const judged = entries.findLast((entry) => entry.is === "judged");
    const verdicts = judged?.is === "judged" ? judged.verdicts : [];
    const at = ended?.at ?? 0;
    const later = ofMachine.find((other) => other.entries.some((entry) => entry.is === "intent" && entry.at > at));
    const switched = later?.entries.find((entry) => entry.is === "intent" && entry.at > at)?.at;
    const alone = ready !== undefined && (switched === undefined || ready.received < switched);
    const then = alone ? "came-back-alone" : switched === undefined ? "open" : "switched-later";
    const after = alone ? ready.received - at : switched === undefined ? undefined : switched - at;
    return {
      run,
      function: functionId,
      machine,
      at: new Date(at).toISOString(),
      would: ended?.is === "finished" ? (ended.reason ?? "") : "",
      verdicts,
      heldBackBy: verdicts.filter(({ guard, says }) => guard !== "trust" && says !== "allow").map(({ guard }) => guard),
      ...(!wasDown(summary) && { notRecovery: true }),
      then,
      ...(after === undefined ? {} : { afterMs: Math.max(0, after) }),
    };
  }
}

function statusOf(entries: readonly Entry[]): string | undefined {
  const last = entries.at(-1);
  return last?.is === "finished" ? last.status : undefined;
}
