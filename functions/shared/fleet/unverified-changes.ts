import { type ActVerb, type Entry, type EventStore, lastAct, openObligations, type Runs, readJournal } from "#events";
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
 * The unverified changes among these runs, combined. A later change does not replace an earlier one, because it has noted the machine's
 * state after any damage. A change that failed its own checks does not count, because its machine is quarantined and an operator decides.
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
    return end?.is === "finished" ? { run, entries, end } : [];
  };
  const ended = (await Promise.all(ids.map(read))).flat().toSorted((one, other) => one.end.at - other.end.at);
  // Other marks can outlast a cordon, so some of the runs may precede the machine's last return to service.
  const lastReturn = ended.findLastIndex(({ entries }) => !openObligations(entries).some(({ kind }) => kind === "cordon"));
  const changes = ended
    .slice(lastReturn + 1)
    .filter(({ end, entries }) => hasBegunChange(entries) && end.status !== "ok" && end.code !== "check-failed");
  const first = changes.find(({ entries }) => unappliedIn(entries) !== null) ?? changes[0];
  if (!first) return undefined;
  const daemonSets = new Set(changes.flatMap(({ entries }) => Object.keys(agentsIn(entries))));
  return { run: first.run, daemonSets: [...daemonSets], unapplied: unappliedIn(first.entries) };
}
