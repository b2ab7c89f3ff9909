import type { Fact, Titled } from "#events";
import { longStepMs, powerOffMethods, undoneIn } from "#plain";

/** Reduces the journal of one run to what an operator needs to read: usually one entry for each step, and no bookkeeping. */
export interface Progress<Item> {
  add(entry: Item): void;
  /** Shows the step that is still in progress, if it has not been shown yet. */
  flush(): void;
}

const isStart = (entry: Fact): boolean => entry.is === "intent" || (entry.is === "waiting" && entry.reason === entry.step);
const isSuccess = (entry: Fact): boolean =>
  entry.is === "done" ? !entry.timedOut && !undoneIn(entry) : entry.is === "outcome" && entry.result === "done";
const stepOf = (entry: Fact | undefined): string | undefined => (entry && "step" in entry ? entry.step : undefined);
/** Only the entries of a journal have a time. */
const timeOf = (entry: Fact | undefined): number => (entry && "at" in entry ? Number(entry.at) : Number.NaN);

/**
 * The start of a step is held back, and dropped if the step succeeds. Steps without a title are shown in full.
 *
 * @param slowMs for a live run: the start of a step is shown once the step has taken this long
 */
export function createProgress<Item extends Titled<Fact>>(show: (entry: Item) => void, slowMs?: number): Progress<Item> {
  const cleanups = new Map<string, Item>();
  let held: Item | undefined;
  let previous: Fact | undefined;
  let shownStep: string | undefined;
  let timer: NodeJS.Timeout | undefined;

  function emit(entry: Item): void {
    shownStep = stepOf(entry) ?? shownStep;
    show(entry);
  }

  function flush(): void {
    clearTimeout(timer);
    if (held) emit(held);
    held = undefined;
  }

  function isHidden(entry: Titled<Fact>): boolean {
    if (entry.is !== "done" || !isSuccess(entry) || entry.title === undefined) return false;
    // The decision already ends an approval step.
    if (previous?.is === "decided" && previous.step === entry.step) return true;
    if (timeOf(entry) - timeOf(previous) >= longStepMs) return false;
    return entry.bookkeeping === true && previous?.is !== "cleared" && shownStep !== entry.step;
  }

  function advance(entry: Item): void {
    if (isSuccess(entry) && stepOf(held) === stepOf(entry)) held = undefined;
    flush();
    if (entry.title !== undefined && isStart(entry)) {
      held = entry;
      if (slowMs !== undefined) timer = setTimeout(flush, slowMs).unref();
    } else if (!isHidden(entry)) {
      const method = entry.title && entry.is === "outcome" && previous?.is === "intent" && powerOffMethods[previous.verb];
      emit(method ? { ...entry, title: `${entry.title} (${method})` } : entry);
    }
  }

  return {
    flush,
    add(entry: Item): void {
      const fact: Fact = entry;
      // Pending cleanup matters only if the run leaves it behind.
      if (fact.is === "finished" && fact.status !== "ok") {
        flush();
        for (const cleanup of cleanups.values()) show({ ...cleanup, ...("at" in entry && { at: entry.at }) });
      }
      if (fact.is === "obliged") cleanups.set(fact.obligation.kind, entry);
      else if (fact.is === "cleared") cleanups.delete(fact.kind);
      else advance(entry);
      previous = fact;
    },
  };
}
