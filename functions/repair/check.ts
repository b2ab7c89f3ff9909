import type { Check } from "#adapters/checks/port.ts";
import { isJobCheck } from "#adapters/checks/port.ts";
import { checkRequested, listed, RefusedError, type Step } from "#events";
import type { Ports } from "../shared/define/define.ts";
import { defineRunbook } from "../shared/define/runbook.ts";
import { previewCheck } from "../shared/previews/nodes.ts";
import { byNames, requireChecks, requireJobsAllowed } from "../shared/steps/checks.ts";
import { drain } from "../shared/steps/drain.ts";
import { cordon } from "../shared/steps/service.ts";
import { agentsInWords, agentsOn } from "../shared/steps/takes-pods.ts";
import { requireTalosRunning } from "../shared/steps/talos-health.ts";
import { returnChecked, uncordonChecked } from "../shared/steps/uncordon-verified.ts";

/**
 * Run a machine's checks on request, regardless of their `when`. The machine is drained for a Job, and stays cordoned if the Job fails. A
 * machine that a failed check took out of service returns when all checks pass.
 */
export default defineRunbook(
  {
    id: "check",
    revision: 6,
    on: checkRequested,
    acts: ["cordon"],
    aim: "on",
    timeout: "24h",
    traits: {
      operation: "a check",
      worksOn: "machine",
      takesOverFrom: [],
      quietHours: "ignores",
      mayRestartOneOfTwo: false,
      ifParentTimesOut: "continue",
      label: "Checking",
      phrases: ["is being checked", "passed its checks", "did not pass its checks"],
      preview: previewCheck,
    },
  },
  async ({ event, step, ports }) => {
    const { machine, only } = event.data;
    const wasOut = await isOutOfService(machine, step, ports);
    const checks = await step.read("note its checks", (signal) => checksOf(machine, { only, wasOut }, ports, signal), byNames);
    await requireJobsAllowed(machine, checks, step, ports);

    const hasJobs = checks.some(isJobCheck);
    if (hasJobs || wasOut) await cordon(machine, step, ports);
    if (hasJobs) await drain(machine, step, ports);

    if (wasOut) await checkAndReturnToService(machine, checks, step, ports);
    else if (hasJobs) await uncordonChecked(machine, checks, "order", step, ports);
    else await requireChecks(machine, checks, "order", step, ports);
    step.endsAs(undefined, checks.length > 0 ? `it has passed ${listed(checks.map(({ name }) => name))}` : "it takes pods");
  },
);

/** A machine that failed a check after it was uncordoned has a quarantine but no cordon, so the cordon alone does not tell. */
async function isOutOfService(machine: string, step: Step, ports: Ports): Promise<boolean> {
  if (step.self.marks.includes("cordon")) return true;
  return await step.read("see whether it awaits a check", () => ports.baselines.awaitsCheck(machine));
}

/** The run that took the machine out of service may not have verified its change, so Talos and that change are verified first. */
async function checkAndReturnToService(machine: string, checks: readonly Check[], step: Step, ports: Ports): Promise<void> {
  const agents = await step.read("find its DaemonSets", (signal) => agentsOn(machine, ports, signal), agentsInWords);
  await requireTalosRunning(machine, step, ports);
  await returnChecked({ machine, checks, agents }, "order", step, ports);
}

async function checksOf(
  machine: string,
  { only, wasOut }: { readonly only: string | undefined; readonly wasOut: boolean },
  { cluster, inventory }: Ports,
  signal: AbortSignal,
) {
  const { checks = [], pool } = inventory.machine(machine);
  const names = checks.map(({ name }) => name);
  if (checks.length === 0 && (!wasOut || only !== undefined))
    throw new RefusedError(`${machine} has no checks`, { hint: `Add checks: to the pool ${pool} in lightsout.yaml` });
  if (only !== undefined && !names.includes(only))
    throw new RefusedError(`${machine} has no check ${only}`, { hint: `Available checks: ${names.join(", ")}` });
  if ((await cluster.node(machine, signal))?.ready !== "true")
    throw new RefusedError(`${machine} cannot be checked, because its Node is not Ready`, { hint: `lightsout why ${machine}` });
  return checks.filter(({ name }) => name === (only ?? name));
}
