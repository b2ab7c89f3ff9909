import type { Board, CapacityRow, CapacityView, PendingWork, Upcoming } from "#adapters/operator/port.ts";
import type { Load } from "#adapters/scheduling/port.ts";
import type { Hold } from "#events";
import { dayMs } from "#events";

const maxRows = 40;

/** What will happen automatically within a day, soonest first. */
export function upcoming(now: number, holds: readonly Hold[], capacity: Board["capacity"], scheduled: readonly Upcoming[]): Upcoming[] {
  const at = (time: string | undefined, rest: Omit<Upcoming, "at">) => (time ? [{ at: Date.parse(time), ...rest }] : []);
  return [
    ...scheduled,
    ...holds.flatMap(({ name, scope, until }) =>
      at(
        until,
        scope === "machine" ? { machine: name, what: "is no longer held", delay: "hold" } : { what: `The hold on ${scope} ${name} ends` },
      ),
    ),
    ...capacity.machines.flatMap(({ airsAt, name: machine, sleepsAt, wakesAt }) => [
      ...at(sleepsAt, { machine, what: "goes to sleep unless it is needed", delay: "keep" }),
      ...at(wakesAt, { machine, what: "wakes as scheduled" }),
      ...at(airsAt, { machine, what: "wakes for a check", delay: "hold" }),
    ]),
    ...capacity.causes.flatMap(({ cause, until }) => at(until, { what: `${cause} ends` })),
  ]
    .filter((one) => one.at > now && one.at < now + dayMs)
    .toSorted((a, b) => a.at - b.at)
    .slice(0, 8);
}

const ranks: readonly CapacityRow["state"][] = ["waking", "leaving", "returning", "asleep", "away", "unknown", "serving"];
const rankOf = ({ next, sleepsAt, state, wakesAt }: CapacityRow) =>
  ranks.indexOf(sleepsAt || wakesAt || next === "next to wake" ? "returning" : state);

/**
 * Limits the capacity view to the machines that change soonest, so that the board's size does not grow with the fleet. Sleeping machines
 * have their own limit, so that they do not hide the awake ones.
 */
export function capacityForBoard({ now: _, causes, machines, ...rest }: CapacityView): Board["capacity"] {
  const sorted = machines.toSorted((a, b) => rankOf(a) - rankOf(b) || (a.sleepsAt ?? "").localeCompare(b.sleepsAt ?? ""));
  const lists = [...Map.groupBy(sorted, ({ state }) => state === "asleep").values()];
  return { ...rest, causes: causes.slice(0, maxRows), machines: lists.flatMap((list) => list.slice(0, maxRows)) };
}

/** The first workloads that have pending pods. */
export const pendingWork = (load: Load | undefined): PendingWork[] =>
  [...Map.groupBy(load?.pending ?? [], ({ workload }) => workload)]
    .slice(0, maxRows)
    .flatMap(([workload, pods]) => (pods[0] ? { workload, pod: pods[0].name, pods: pods.length, needs: pods[0].shape.requests } : []));
