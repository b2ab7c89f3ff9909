import { stableId } from "../../catalogue/define-event.ts";
import type { Entry } from "../../runs/journal.ts";
import type { DesiredPower } from "../../state/ledger.ts";
import type { RunName, RuntimeContext } from "../context.ts";
import { requestsIn } from "./machine-requests.ts";

/**
 * Returns the power-off among these events that set the desired power state, or that would apply again if a later request were reverted.
 */
function powerOffAmong(events: ReadonlySet<string>, { before, event = "", want }: DesiredPower): string | undefined {
  if (want === "off" && events.has(event)) return event;
  return before && powerOffAmong(events, before);
}

/**
 * Records in the ledger which machines were powered off at the request of a run that then ended early. Their desired power state stays off,
 * so it would otherwise look as if someone had chosen that. Nothing is recorded if an operator declined an approval request of the run,
 * because that is a choice. Idempotent.
 */
export async function noteLeftOff({ ledger }: Pick<RuntimeContext, "ledger">, name: RunName, entries: readonly Entry[]): Promise<void> {
  const end = entries.at(-1);
  if (end?.is !== "finished" || end.status === "ok" || (end.status === "denied" && end.code !== "unanswered")) return;
  const requests = requestsIn(entries);
  // `step.emit` records no machine, so an emitted power-off is found only if it is for the run's own machine.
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
