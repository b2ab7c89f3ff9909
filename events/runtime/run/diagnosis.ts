import { lastDisruption } from "../../runs/journal-queries.ts";
import { stepTitle } from "../../runs/step-titles.ts";
import { machineOf, type RunContext } from "../context.ts";
import type { End } from "../control.ts";
import { withinTime } from "./limited-work.ts";

/** How long a failed run waits for the diagnosis of its machine. */
const explainMs = 20_000;

/** Adds to a failed run's reason why its machine is not in service, if the run has restarted the machine or was meant to bring it back. */
export async function withDiagnosis(context: RunContext, end: End): Promise<End> {
  const { journal, name, runtime, spec } = context;
  const machine = machineOf(spec, name.key);
  const { explainOutage } = runtime;
  if (end.kind !== "finish" || end.status !== "failed" || machine === undefined || !explainOutage) return end;
  if (spec.aim !== "on" && !lastDisruption(journal.entries)) return end;
  const why = await withinTime(context, explainMs, (signal) => explainOutage(machine, signal)).catch(() => undefined);
  return why === undefined ? end : { ...end, reason: `${end.reason}. ${why}` };
}

/** Adds the device's last response to a message of a built-in run, if an act was left undone and none has succeeded since. */
export function withDeviceResponse({ journal, spec }: RunContext, message: string): string {
  const last = journal.entries.findLast(
    (entry) => (entry.is === "done" && entry.seen) || (entry.is === "outcome" && entry.result === "done"),
  );
  if (!spec.hasBackstop || last?.is !== "done" || !last.seen || message.includes(last.seen)) return message;
  return `${message}${/[.?]$/.test(message) ? "" : "."} Last seen at "${stepTitle(spec, last.step)}": ${last.seen}`;
}

/** Adds that response to the reason of a run that gives up. */
export function withFailedAct(context: RunContext, end: End): End {
  const givesUp = end.kind === "finish" && ["failed", "refused"].includes(end.status) && end.code !== "needless";
  return givesUp ? { ...end, reason: withDeviceResponse(context, end.reason) } : end;
}
