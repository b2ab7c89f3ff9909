import { type EventStore, lastAct, outcomeOf, type Runs, readJournal, switchesOn } from "#events";

/** The last run that has powered the machine on after `since`, or may have, and when. Open runs count too. */
export async function lastPowerOn(
  machine: string,
  since: number,
  runs: Runs,
  store: EventStore,
): Promise<{ readonly run: string; readonly at: number } | undefined> {
  for (const { run, subject } of await runs.since(since, machine)) {
    const { entries } = await readJournal(store, subject);
    const act = lastAct(entries, switchesOn);
    const at = act && (outcomeOf(entries, act) ?? act).at;
    if (at !== undefined && at > since) return { run, at };
  }
  return undefined;
}
