import { type ActVerb, type Entry, type EventStore, lastAct, type Runs, readJournal } from "#events";
import { agentsIn, unappliedIn } from "../rules/journals.ts";

/** A change whose run ended before it had verified the machine, with what that run noted for the comparison. */
export type UnverifiedChange = {
  readonly run: string;
  readonly daemonSets: readonly string[];
  /** For a configuration change: the kernel settings that were not in effect before it. */
  readonly unapplied: readonly string[] | null;
};

const changeVerbs: readonly ActVerb[] = ["upgrade", "configure", "apply-config", "flash", "set-bios"];

const hasBegunChange = (entries: readonly Entry[]): boolean => lastAct(entries, (verb) => changeVerbs.includes(verb)) !== undefined;

/**
 * The last change among these runs, if it is unverified. A change that failed its own checks does not count, because its machine is
 * quarantined and an operator decides about it.
 */
export async function readUnverifiedChange(
  machine: string,
  ids: readonly string[],
  runs: Runs,
  store: EventStore,
): Promise<UnverifiedChange | undefined> {
  const read = async (run: string) => {
    const subject = (await runs.get(run, machine))?.subject;
    const entries = subject === undefined ? [] : (await readJournal(store, subject)).entries;
    const end = entries.at(-1);
    return end?.is === "finished" && hasBegunChange(entries) ? { run, entries, end } : [];
  };
  const last = (await Promise.all(ids.map(read)))
    .flat()
    .toSorted((one, other) => one.end.at - other.end.at)
    .at(-1);
  if (!last || last.end.status === "ok" || last.end.code === "check-failed") return undefined;
  return { run: last.run, daemonSets: Object.keys(agentsIn(last.entries)), unapplied: unappliedIn(last.entries) };
}
