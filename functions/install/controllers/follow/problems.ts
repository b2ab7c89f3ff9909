import type { FollowedMachines } from "#adapters/machineconfig/port.ts";
import { lightsout, listed, type Problem } from "#events";

/** Why the configuration of a running machine was not saved. */
export interface Obstacle {
  readonly is: keyof typeof obstacles;
  readonly error?: string;
}

const obstacles = {
  unread: { why: "Its configuration cannot be read", hands: "Check the machine's address, and that the talosconfig has the os:admin role" },
  unstored: {
    why: "It runs a different configuration than its disk has: a change is staged or on trial",
    hands: "Reboot the machine, or apply its configuration again",
  },
  unhealthy: { why: "Only the configuration of a healthy machine is saved", hands: "Fix the machine" },
  unsettled: {
    why: "It restarts or changes its configuration too often for a copy to be saved",
    hands: "Find the program that keeps changing the machine",
  },
} as const;

const staleDays = 2;
/** How long an obstacle must last before it is reported. Longer than a boot plus the wait before a copy is saved. */
export const patienceMs: number = 30 * 60_000;

/** Lists the running machines whose copy is missing or old, with one problem for each cause. */
export function staleCopies(blocked: ReadonlyMap<string, Obstacle>, followed: FollowedMachines, now: number): Problem[] {
  const stale = [...blocked].filter(([machine]) => now - (followed.of(machine).latest?.confirmedAt ?? -Infinity) > staleDays * 86_400_000);
  return [...Map.groupBy(stale, ([, { is }]) => is)].map(([is, some]) => {
    const causes = new Map(some);
    const machines = [...causes.keys()].toSorted();
    const [first = ""] = machines;
    const age = machines.some((machine) => followed.of(machine).latest) ? `for over ${staleDays} days` : "yet";
    return {
      kind: "stale-copy",
      subject: is,
      severity: "normal",
      machines,
      what: `The configuration of ${listed(machines)} has not been saved ${age}, so a rebuild would fail or use an old one`,
      why: causes.get(first)?.error ?? obstacles[is].why,
      hands: obstacles[is].hands,
      commands: [lightsout("why", first), lightsout("doctor")],
      afterMs: patienceMs,
    };
  });
}
