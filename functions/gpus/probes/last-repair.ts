import {
  builtinTypeOf,
  createRuns,
  type Entry,
  type EventStore,
  isDecidedByPerson,
  isEndedByPerson,
  isRepair,
  orderedBy,
  outcomeOfRun,
  readJournal,
} from "#events";

function isApproval(entry: Entry): boolean {
  if (entry.is === "started") return orderedBy(entry.event) !== undefined;
  return entry.is === "decided" && entry.approved && isDecidedByPerson(entry);
}

/**
 * Whether an operator has requested or approved the machine's latest repair, or has cancelled or declined it. A repair includes a drain,
 * so that decision also applies to the eviction of crashed pods.
 */
export async function answerToLastRepair(store: EventStore, machine: string): Promise<"approved" | "stopped" | undefined> {
  const repairs = (await createRuns(store).since(0, machine)).filter(({ event }) => isRepair(builtinTypeOf(event)));
  const last = repairs.toSorted((a, b) => a.startedAt.localeCompare(b.startedAt)).at(-1);
  if (!last) return undefined;
  const outcome = outcomeOfRun(last);
  if (outcome && isEndedByPerson(outcome)) return "stopped";
  return (await readJournal(store, last.subject)).entries.some(isApproval) ? "approved" : undefined;
}
