import { listed, neverNeedless, rolloutRequested } from "#events";
import type { Ports } from "../shared/define/define.ts";
import { defineRunbook } from "../shared/define/runbook.ts";
import { previewRollout } from "../shared/previews/fleet.ts";
import { readWorkloads } from "../shared/probes/rollout-workloads.ts";
import { passive } from "../shared/rules/traits.ts";
import { type Planned, type RolloutPlan, subjects } from "../shared/rules/upgrade/rollout-plan.ts";
import { workloadsText } from "../shared/rules/upgrade/rollout-workloads.ts";
import { changesText } from "../shared/steps/system-question.ts";
import { runningAnywhere } from "./steps/moved.ts";
import { rollOut } from "./steps/rollout.ts";
import { withObstacle } from "./steps/rollout-obstacle.ts";
import { canariesText, cycleText, paceText, planRollout, waitsText } from "./steps/rollout-plan.ts";
import { examineForRollout } from "./steps/upgrade-plan.ts";

const subject = subjects.rollout;

/** Upgrade Talos on a pool or on all machines, canaries first. Stops at the first failure. */
export default defineRunbook(
  {
    id: "rollout",
    revision: 7,
    on: rolloutRequested,
    timeout: "30d",
    traits: { operation: "a Talos rollout", startsRuns: true, phrases: passive("upgraded"), preview: previewRollout },
  },
  async ({ event, step, ports }) => {
    const { cold = false, now = false, pool } = event.data;
    const dataFor = ({ machine, schematic, to }: Planned, isCanary: boolean) => ({
      machine,
      version: to,
      schematic,
      cold: cold || isCanary,
      reason: "rollout",
      now,
    });
    const makePlan = async (signal: AbortSignal) =>
      withObstacle(await planUpgrades(event.data, ports, signal), { event, subject, dataFor }, ports, signal);
    const plan = await step.read(subject.planStep, makePlan, { timeout: "10m" });
    const isAsked = plan.order.length > (event.data.ask ? 0 : 1);
    if (isAsked)
      await step.approve(subject.approvalStep, {
        ask: questionOf(plan, pool),
        plan,
        within: "24h",
        needless: neverNeedless,
        kinds: ["fleet"],
      });

    // Only an approval can allow the power cycle of a machine whose reboot hangs.
    const consent = isAsked && plan.cycleIfHung && { cycleIfHung: true };
    return await rollOut(
      {
        subject,
        plan,
        now,
        dataFor: (planned, isCanary) => ({ ...dataFor(planned, isCanary), ...consent }),
        keeps: async ({ machine, to }, signal) => (await runningAnywhere(machine, ports, signal)).version === to,
      },
      step,
      ports,
    );
  },
);

async function planUpgrades(request: Parameters<typeof rolloutRequested.key>[0], ports: Ports, signal: AbortSignal): Promise<RolloutPlan> {
  const plan = await planRollout(request, (machine) => examineForRollout(machine, request.version, ports, signal), ports, signal);
  return { ...plan, ...(await readWorkloads(plan.order, ports, signal)), cycleIfHung: true };
}

function questionOf(plan: RolloutPlan, pool: string | undefined): string {
  const { length } = plan.order;
  const target = `${pool === undefined ? "" : ` of the pool ${pool}`} to Talos ${listed([...new Set(plan.order.map(({ to }) => to))])}`;
  const what = length === 1 ? `${plan.order[0]?.machine}${target}` : `${length} machines${target} in this order, ${canariesText(plan)}`;
  return `Upgrade ${what}?${waitsText(plan)}${paceText(plan)}${workloadsText(plan)}${cycleText(plan)}${changesText(plan)}`;
}
