import { lastDisruption } from "../../journal-queries.ts";
import { machineOf, type RunContext } from "../context.ts";
import type { End } from "../control.ts";
import { withinTime } from "./waits.ts";

/** How long the end of a run waits for the answers of its machine. */
const explainMs = 20_000;

/** Adds to the reason of a failed run why its machine does not serve, if the run has restarted it or was to bring it back. */
export async function withDiagnosis(context: RunContext, end: End): Promise<End> {
  const { journal, name, runtime, spec } = context;
  const [machine, { explainOutage }] = [machineOf(spec, name.key), runtime];
  if (end.kind !== "finish" || end.status !== "failed" || machine === undefined || !explainOutage) return end;
  if (spec.aim !== "on" && !lastDisruption(journal.entries)) return end;
  const why = await withinTime(context, explainMs, (signal) => explainOutage(machine, signal)).catch(() => undefined);
  return why === undefined ? end : { ...end, reason: `${end.reason}. ${why}` };
}
