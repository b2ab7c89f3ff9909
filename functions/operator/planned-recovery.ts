import type { PlannedRun } from "#adapters/operator/port.ts";
import { readSuspects } from "../recovery/controllers/suspect-workloads.ts";
import { stopAdvice, suspectText } from "../recovery/rules/suspects.ts";
import { lastRenewal } from "../shared/fleet/leases.ts";
import type { FleetSources } from "./fleet-view.ts";

const maxWarnings = 2;

/** Warns in the plan of a recovery if its fence would release a workload that may have crashed the machine. */
export async function withSuspects(plan: PlannedRun, machines: readonly string[], { ports, runtime }: FleetSources): Promise<PlannedRun> {
  const failedAt = (machine: string): number | undefined =>
    ports.history.evidence.late.has(machine) ? lastRenewal(runtime, machine)?.at : undefined;
  const suspects = await readSuspects(machines, failedAt, { cluster: ports.cluster, runtime });
  const warnings = suspects.slice(0, maxWarnings).map((suspect) => `${suspectText(suspect)}. ${stopAdvice(suspect.workload)}`);
  return warnings.length > 0 ? { ...plan, warnings } : plan;
}
