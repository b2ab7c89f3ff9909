import { configRolloutRequested, neverNeedless, orderedBy } from "#events";
import { defineRunbook } from "../shared/define/runbook.ts";
import { previewConfigRollout } from "../shared/previews/fleet.ts";
import { passive } from "../shared/rules/traits.ts";
import { type Planned, subjects } from "../shared/rules/upgrade/rollout-plan.ts";
import { digestOf, runningFingerprint } from "./steps/config-change.ts";
import { needsBootTest, planConfigRollout, questionOf } from "./steps/config-plan.ts";
import { untilTrialsEnd } from "./steps/config-trial.ts";
import { rollOut } from "./steps/rollout.ts";
import { withObstacle } from "./steps/rollout-obstacle.ts";
import { machinesIn } from "./steps/rollout-plan.ts";

const subject = subjects["config-rollout"];

/** Apply the declared machine configurations, canaries first, after approval of the diff. Stops at the first failure. */
export default defineRunbook(
  {
    id: "config-rollout",
    revision: 6,
    on: configRolloutRequested,
    timeout: "30d",
    traits: { operation: "a configuration rollout", startsRuns: true, phrases: passive("configured"), preview: previewConfigRollout },
  },
  async ({ event, step, ports }) => {
    const { confirm, now = false, pool } = event.data;
    const request = { ...event.data, mayCorrect: event.data.machines !== undefined && orderedBy(event) !== undefined };
    await untilTrialsEnd(() => machinesIn(request, ports).map(({ name }) => name), step, ports);
    const dataFor = (change: Planned) => ({
      machine: change.machine,
      digest: digestOf(change),
      reboot: change.reboots === true,
      ...(change.corrects && { correction: true }),
      now,
      ...(confirm === change.machine && { confirm }),
    });
    const makePlan = async (signal: AbortSignal) =>
      withObstacle(await planConfigRollout(request, ports, signal), { event, subject, dataFor }, ports, signal);
    const plan = await step.read(subject.planStep, makePlan, { timeout: "30m" });
    if (plan.order.length > 0)
      await step.approve(subject.approvalStep, {
        ask: questionOf(plan, pool),
        plan,
        within: "24h",
        needless: neverNeedless,
        kinds: ["fleet"],
      });
    return await rollOut(
      {
        subject,
        plan,
        now,
        dataFor: (change) => ({ ...dataFor(change), ...(plan.cycleIfHung && { cycleIfHung: true }) }),
        whyNotCanary: (change) =>
          needsBootTest(change, request) && !change.reboots ? "its canary was skipped, so no reboot has tested the change" : undefined,
        keeps: async ({ machine, to }, signal) => (await runningFingerprint(machine, ports, signal)) === to,
      },
      step,
      ports,
    );
  },
);
