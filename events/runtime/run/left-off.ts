import { stableId } from "../../define-event.ts";
import type { Entry } from "../../journal.ts";
import type { DesiredPower } from "../../ledger.ts";
import type { RunName, RuntimeContext } from "../context.ts";
import { requestsIn } from "./machine-requests.ts";

/** The power-off among these events that is the desired power, or would be again if a later request were reverted. */
function powerOffAmong(events: ReadonlySet<string>, { before, event = "", want }: DesiredPower): string | undefined {
  if (want === "off" && events.has(event)) return event;
  return before && powerOffAmong(events, before);
}

/**
 * Records in the ledger the machines that a run has had powered off before it ended early. Their desired power stays off, so they would
 * look as if someone had chosen that. An operator who declines a question of the run has chosen it. Idempotent.
 */
export async function noteLeftOff({ ledger }: Pick<RuntimeContext, "ledger">, name: RunName, entries: readonly Entry[]): Promise<void> {
  const end = entries.at(-1);
  if (end?.is !== "finished" || end.status === "ok" || (end.status === "denied" && end.code !== "unanswered")) return;
  const requests = requestsIn(entries);
  // `step.emit` records no machine, so it is found only for the run's own.
  const emits = entries.flatMap((entry) => (entry.is === "done" && entry.result === undefined ? entry.step : []));
  const events = new Set([...requests.map(({ step }) => step), ...emits].map((step) => stableId(name.run, step)));
  if (events.size === 0) return;
  for (const machine of new Set([name.key, ...requests.flatMap((request) => request.machine ?? [])])) {
    await ledger.change(machine, (now) => {
      const event = powerOffAmong(events, now);
      if (event === undefined || now.leftOff?.event === event) return now;
      return { ...now, leftOff: { run: name.run, function: name.function, event } };
    });
  }
}
