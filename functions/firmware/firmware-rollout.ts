import { firmwareRolloutRequested, neverNeedless } from "#events";
import { defineRunbook } from "../shared/define/runbook.ts";
import { previewFirmwareRollout } from "../shared/previews/fleet.ts";
import { passive } from "../shared/rules/traits.ts";
import { type Planned, subjects } from "../shared/rules/upgrade/rollout-plan.ts";
import { rollOut } from "../upgrade/steps/rollout.ts";
import { withObstacle } from "../upgrade/steps/rollout-obstacle.ts";
import { compareFirmware } from "./probes/read.ts";
import { planFirmwareRollout, questionOf } from "./steps/plan.ts";

const subject = subjects["firmware-rollout"];

/** Give machines their declared firmware and BIOS settings, with a canary for each model. It always asks, and stops at the first failure. */
export default defineRunbook(
  {
    id: "firmware-rollout",
    revision: 5,
    on: firmwareRolloutRequested,
    timeout: "30d",
    traits: { operation: "a firmware rollout", startsRuns: true, phrases: passive("updated"), preview: previewFirmwareRollout },
  },
  async ({ event, step, ports }) => {
    const { confirm, now = false } = event.data;
    const dataFor = ({ machine }: Planned) => ({ machine, now, ...(confirm === machine && { confirm }) });
    const makePlan = async (signal: AbortSignal) =>
      withObstacle(await planFirmwareRollout(event.data, ports, signal), { event, subject, dataFor }, ports, signal);
    const plan = await step.read(subject.planStep, makePlan, { timeout: "2h" });
    if (plan.order.length > 0)
      await step.approve(subject.approvalStep, { ask: questionOf(plan), plan, within: "24h", needless: neverNeedless, kinds: ["fleet"] });
    return await rollOut(
      {
        subject,
        plan,
        now,
        anySystem: true,
        dataFor,
        keeps: async ({ machine }, signal) => (await compareFirmware(machine, ports, signal)).differences.every(({ isManual }) => isManual),
      },
      step,
      ports,
    );
  },
);
