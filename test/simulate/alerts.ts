import { createDice } from "#test/fuzz/mutate.ts";
import type { Happening, Kind } from "./happenings.ts";
import type { History } from "./simulation.ts";

/** The key `alertmanager` of every simulated site. */
export const alertmanager = {
  ...{ tls: {}, match: {}, machineLabels: ["node"] },
  alerts: { KubeNodeUnreachable: { event: "node-lost", match: {}, data: {} } },
};

/** What monitoring does. It knows nothing of the machine's real state. */
export const byMonitoring = {
  alert: {
    weight: 0,
    happen({ clock, later, processes }, { lasts, machine, nth }) {
      const began = clock.now();
      const fire = () => {
        const startsAt = new Date(nth % 2 === 0 ? began : clock.now()).toISOString();
        const alerts = [{ status: "firing", labels: { alertname: "KubeNodeUnreachable", node: machine }, startsAt } as const];
        // What a process fails to take comes again with the next repetition.
        for (const { state, triggers } of processes) if (state === "up") triggers.alerts?.({ alerts }).catch(() => undefined);
      };
      for (const seconds of [0, 5, 60, lasts, 2 * lasts]) later(seconds, fire);
    },
    tell: ({ machine, nth }) => `an alert calls ${machine} unreachable, five times${nth % 2 === 0 ? "" : ", each time as a new one"}`,
  },
} satisfies Record<string, Kind>;

/** Adds an alert soon after every third happening, about the same machine. So some alerts are true, and many are false or late. */
export function withAlerts(history: History): History {
  const dice = createDice(history.seed + 2_000_000);
  const alerts = history.happenings.flatMap((one): Happening[] =>
    dice(3) === 0 ? [{ ...one, what: "alert", at: one.at + dice(120) }] : [],
  );
  return { ...history, happenings: [...history.happenings, ...alerts].toSorted((one, other) => one.at - other.at) };
}
