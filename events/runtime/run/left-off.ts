import { stableId } from "../../catalogue/define-event.ts";
import { type Entry, journalSubject, readJournal } from "../../runs/journal.ts";
import type { DesiredPower } from "../../state/ledger.ts";
import type { RunName, RuntimeContext } from "../context.ts";
import { childrenIn, emitsIn, requestsIn } from "./children.ts";

/**
 * Returns the power-off among these events that set the desired power state, or that would apply again if a later request were reverted.
 */
function powerOffAmong(events: ReadonlySet<string>, { before, event = "", want }: DesiredPower): string | undefined {
  if (want === "off" && events.has(event)) return event;
  return before && powerOffAmong(events, before);
}

type JournaledRun = { readonly run: string; readonly entries: readonly Entry[] };

/** A run, and the runs of the site's functions that it has invoked, at any depth. */
async function withInvokedFunctions({ specs, store }: RuntimeContext, run: string, entries: readonly Entry[]): Promise<JournaledRun[]> {
  const builtin = new Set(specs.filter(({ hasBackstop }) => hasBackstop).map(({ id }) => id));
  const runs: JournaledRun[] = [{ run, entries }];
  // The loop also visits the runs that it adds.
  for (const parent of runs) {
    for (const child of childrenIn(parent.entries)) {
      if (child.digest === undefined || builtin.has(child.function)) continue;
      runs.push({ run: child.run, entries: (await readJournal(store, journalSubject(child.function, child.run))).entries });
    }
  }
  return runs;
}

/**
 * Records in the ledger which machines were powered off at the request of a run that then ended early. Their desired power state stays off,
 * so it would otherwise look as if someone had chosen that. Nothing is recorded if an operator declined an approval request of the run,
 * because that is a choice. Idempotent.
 */
export async function noteLeftOff(runtime: RuntimeContext, name: RunName, entries: readonly Entry[]): Promise<void> {
  const end = entries.at(-1);
  if (end?.is !== "finished" || end.status === "ok" || (end.status === "denied" && end.code !== "unanswered")) return;
  const runs = await withInvokedFunctions(runtime, name.run, entries);
  const events = new Set(
    runs.flatMap((one) => [...requestsIn(one.entries), ...emitsIn(one.entries)].map((step) => stableId(one.run, step))),
  );
  if (events.size === 0) return;
  // `step.emit` records no machine, so an emitted power-off is found only if it is for the run's own machine.
  const requested = runs.flatMap((one) => childrenIn(one.entries)).flatMap(({ machine }) => machine ?? []);
  for (const machine of new Set([name.key, ...requested])) {
    await runtime.ledger.change(machine, (now) => {
      const event = powerOffAmong(events, now);
      if (event === undefined || now.leftOff?.event === event) return now;
      return { ...now, leftOff: { run: name.run, function: name.function, event } };
    });
  }
}
