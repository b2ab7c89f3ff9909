// Groups simultaneous outages. In this file, an "event" is such a group, not a message on the event bus.
import type { OutageRecord } from "../../../shared/rules/outage.ts";

/** Outages that start within this time of an event's first outage belong to that event. */
const togetherMs = 60_000;

export const machinesOf = (outages: readonly OutageRecord[]): string[] => [...new Set(outages.map(({ machine }) => machine))];

/** Splits outages, oldest first, into events. */
export function eventsOf(outages: readonly OutageRecord[]): OutageRecord[][] {
  const events: OutageRecord[][] = [];
  for (const outage of outages) {
    const last = events.at(-1);
    if (last?.[0] && outage.start - last[0].start <= togetherMs) last.push(outage);
    else events.push([outage]);
  }
  return events;
}

/** Events that affected roughly the same machines. `size` is the number of machines in the first event. */
type Series = { readonly size: number; readonly events: OutageRecord[][] };

/** The outages of each group of machines that has failed together more than once. */
export function failingTogether(outages: readonly OutageRecord[]): OutageRecord[][] {
  const all: Series[] = [];
  const seriesOf = new Map<string, Series[]>();
  for (const event of eventsOf(outages)) {
    const machines = machinesOf(event);
    if (machines.length < 2) continue;
    const overlaps = Map.groupBy(
      machines.flatMap((machine) => seriesOf.get(machine) ?? []),
      (series) => series,
    );
    // The events must share at least half of the larger event's machines, because an outage of the whole site overlaps with every event.
    const [match] = [...overlaps]
      .filter(([{ size }, { length }]) => length >= Math.max(2, size / 2, machines.length / 2))
      .sort(([, a], [, b]) => b.length - a.length);
    if (match) {
      match[0].events.push(event);
      continue;
    }
    const series = { size: machines.length, events: [event] };
    all.push(series);
    for (const machine of machines) seriesOf.set(machine, [...(seriesOf.get(machine) ?? []), series]);
  }
  return all.filter(({ events }) => events.length > 1).map(withoutBystanders);
}

/** Leaves out the machines that were part of only one event. */
function withoutBystanders({ events }: Series): OutageRecord[] {
  const times = Map.groupBy(events.flatMap(machinesOf), (machine) => machine);
  return events.flat().filter(({ machine }) => (times.get(machine)?.length ?? 0) > 1);
}
