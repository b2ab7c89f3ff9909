import { coldStartRequested, listed, TerminalError } from "#events";
import { defineRunbook } from "../shared/define/runbook.ts";
import { previewColdStart } from "../shared/previews/fleet.ts";
import { beginningAnew } from "../shared/steps/bring-back.ts";
import { allBack, approvePlan, etcdServes, findNotStarted, startStage, waitForStage, wakeSleepers } from "./steps/cold-start.ts";
import { planColdStart } from "./steps/cold-start-plan.ts";

/** After a blackout, bring everything back in order, one machine after another, without needing the cluster's API. */
export default defineRunbook(
  {
    id: "cold-start",
    revision: 5,
    ifInterrupted: beginningAnew,
    on: coldStartRequested,
    traits: { operation: "a cold start", startsRuns: true, preview: previewColdStart },
    timeout: "24h",
  },
  async ({ step, ports }) => {
    const plan = await step.read("who is to come back", (signal) => planColdStart(ports, signal));
    if (!(await approvePlan(plan, step, ports))) {
      step.endsAs("needless");
      return "the machines were powered on meanwhile";
    }

    const started: string[] = [];
    for (const stage of plan.stages) {
      const machines = await startStage(stage, plan, step, ports);
      started.push(...machines);
      await waitForStage(stage, machines, step, ports);
      if (stage.etcd) await etcdServes(plan, step, ports);
    }
    const woken = await wakeSleepers(plan.asleep ?? [], step, ports);
    await allBack(started, woken, step, ports);

    const missing = await findNotStarted(plan, started, step, ports);
    if (started.length + woken.length > 0) return missing.length === 0 ? undefined : `not powered on: ${listed(missing)}`;
    if (missing.length > 0) {
      throw new TerminalError(`No machine was powered on, and these are still down: ${listed(missing)}`, {
        hint: "Remove what blocks them and repeat the cold start, or power them on manually",
      });
    }
    step.endsAs("needless");
    return "no machine needed to be powered on";
  },
);
