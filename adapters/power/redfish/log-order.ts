import type { LogEntry } from "../port.ts";

/** An entry, and its Id if that is a number. */
export interface Listed {
  readonly entry: LogEntry;
  readonly number: number | undefined;
}

/** A clock that is set goes back by seconds. That says nothing about the order of a log. */
const clockStepMs = 60_000;

const timeOf = (entry: LogEntry | undefined): number => Date.parse(entry?.at ?? "");

/** How often the time goes back from one entry to the next. */
function stepsBack(entries: readonly Listed[]): number {
  const times = entries.map(({ entry }) => timeOf(entry)).filter(Number.isFinite);
  return times.filter((time, index) => time < (times[index - 1] ?? time) - clockStepMs).length;
}

/**
 * Sorts the entries of one log from oldest to newest. BMCs list and number them in either direction, numbers wrap around, and clocks are set
 * or lost. So of these orders, the one is taken in which the time goes back least often.
 */
export function inOrder(entries: readonly Listed[]): readonly Listed[] {
  const isNumbered =
    new Set(entries.map(({ number }) => number ?? entries[0]?.number)).size === entries.length && entries[0]?.number !== undefined;
  if (!isNumbered && entries.every(({ entry }) => entry.at !== undefined))
    return entries.toSorted((one, other) => timeOf(one.entry) - timeOf(other.entry));
  const byNumber = isNumbered ? entries.toSorted((one, other) => (one.number ?? 0) - (other.number ?? 0)) : entries;
  const orders = [byNumber, entries, byNumber.toReversed(), entries.toReversed()];
  const steps = orders.map(stepsBack);
  return orders[steps.indexOf(Math.min(...steps))] ?? entries;
}

/** Whether the log lists its newest entries first. */
export const isNewestFirst = (entries: readonly Listed[]): boolean => entries.length > 1 && inOrder(entries).at(-1) === entries[0];

/** The newest `limit` entries of several logs, newest last. Each log keeps its order, and what several logs have is taken once. */
export function newestOf(logs: readonly (readonly LogEntry[])[], limit: number): LogEntry[] {
  const lineOf = ({ at, message }: LogEntry): string => `${at} ${message}`;
  const seen = new Set<string>();
  const left = logs.map((log) => {
    let time = Number.NEGATIVE_INFINITY;
    const own = log.filter((entry) => !seen.has(lineOf(entry)));
    for (const entry of own) seen.add(lineOf(entry));
    // An entry without a date was written after the one before it.
    return own.map((entry) => {
      time = entry.at === undefined ? time : timeOf(entry);
      return { entry, time };
    });
  });
  const newest: LogEntry[] = [];
  while (newest.length < limit) {
    const open = left.filter((log) => log.length > 0);
    const latest = Math.max(...open.map((log) => log.at(-1)?.time ?? 0));
    const next = open.find((log) => log.at(-1)?.time === latest)?.pop();
    if (!next) break;
    newest.push(next.entry);
  }
  return newest.reverse();
}
