import { isUnattended, nodeReady, nodeRetired, recoveryRequested } from "#events";
import { defineRunbook } from "../shared/define/runbook.ts";
import { finishingRecovery } from "../shared/steps/bring-back.ts";
import nodeLost from "./node-lost.ts";

/**
 * Recover an unresponsive machine on request, even if a mass failure or a budget blocks the automatic recovery. Works like `node-lost`,
 * without the grace period.
 */
export default defineRunbook(
  {
    id: "recover",
    revision: 7,
    ifInterrupted: finishingRecovery,
    on: recoveryRequested,
    acts: nodeLost.acts,
    certain: nodeLost.certain,
    aim: "on",
    cancelOn: nodeRetired,
    overtakenBy: nodeReady,
    question: nodeLost.question,
    timeout: nodeLost.timeout,
    traits: {
      operation: "a recovery",
      worksOn: "machine",
      takesOverFrom: [],
      quietHours: "ignores",
      mayRestartOneOfTwo: false,
      ifParentTimesOut: "continue",
      checks: "recovery",
      label: "Recovering",
      phrases: ["is being recovered", "was recovered", "was not recovered"],
    },
  },
  async ({ event, step, ports }) => {
    const loss = await step.read("what is known of its loss", async () => (await ports.history.loss(event.data.machine)) ?? null);
    if (!isUnattended({ event })) await step.run("note the request", () => ports.manualFences.noteRequest(event.data.machine));
    // Skip the grace period: the operator who made the request has already given the machine time to come back by itself.
    const inventory = { ...ports.inventory, patience: () => "1s" as const, learnPatience: undefined };
    await nodeLost.handler({ event: { ...event, data: { ...event.data, ...loss } }, step, ports: { ...ports, inventory } as never });
  },
);
