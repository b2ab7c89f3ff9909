import type { EventStore, Fact, RunName } from "#events";

/**
 * Returns the store for each process, and reports every journal entry as soon as it is stored. The log of a process is not enough for the
 * judge: a process may die after it has written an entry and before it logs it, and the next one carries on from that entry.
 */
export function tapJournals(store: EventStore, onFact: (process: string, run: RunName, fact: Fact) => void) {
  const runs = new Map<string, RunName>();
  const stored = (process: string, subject: string, fact: Fact) => {
    if (fact.is === "started") runs.set(subject, { run: subject.slice(subject.indexOf(".") + 1), function: fact.function, key: fact.key });
    const run = runs.get(subject);
    if (run) onFact(process, run, fact);
  };
  return (process: string): EventStore => ({
    ...store,
    log: {
      ...store.log,
      append(stream, subject, data, how) {
        const answer = store.log.append(stream, subject, data, how);
        if (stream !== "journal") return answer;
        // The process gets the store's own promise, so that watching does not change the order of its work.
        answer.then(
          (appended) => appended.ok && !appended.duplicate && stored(process, subject, data as unknown as Fact),
          () => undefined,
        );
        return answer;
      },
    },
  });
}
