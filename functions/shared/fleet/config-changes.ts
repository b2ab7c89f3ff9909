import { createBus, createRuns, driftCheckRequested, type EventStore, hasActed, readJournal } from "#events";
import type { ConfigChange } from "../rules/diagnosis/facts.ts";

/** The Talos watcher also detects the changes that runs make. A detection within this time after a run's change is the same change. */
const detectionMs = 15 * 60_000;
/** How many of a machine's runs are searched. */
const maxRuns = 200;

async function lastApplied(store: EventStore, machine: string): Promise<ConfigChange | undefined> {
  let count = 0;
  for await (const { run, subject } of createRuns(store).newest(machine)) {
    const { entries } = await readJournal(store, subject);
    const intent = entries.findLast((entry) => entry.is === "intent" && (entry.verb === "apply-config" || entry.verb === "configure"));
    if (intent?.is === "intent" && hasActed(entries, intent.verb)) return { run, at: intent.at };
    count += 1;
    if (count === maxRuns) break;
  }
  return undefined;
}

/** The last known change of a machine's configuration, by a run or by another tool. */
export async function readLastConfigChange(store: EventStore, machine: string): Promise<ConfigChange | undefined> {
  const applied = await lastApplied(store, machine);
  const checks = await createBus(store, [driftCheckRequested]).since(driftCheckRequested, machine, 0);
  const detected = checks.findLast(({ event }) => event.source.endsWith("/talos"));
  return detected && (!applied || detected.received > applied.at + detectionMs) ? { at: detected.received } : applied;
}
