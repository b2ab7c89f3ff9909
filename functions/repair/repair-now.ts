import { nodeReady, nodeRetired, repairRequested } from "#events";
import { defineRunbook } from "../shared/define/runbook.ts";
import { restartRunAfterBoot } from "../shared/steps/bring-back.ts";
import repair from "./repair.ts";
import { previewRepair } from "./steps/preview.ts";

/**
 * Repair an unhealthy machine on request, up to the level that its diagnosis needs, even if a mass failure or a budget blocks the automatic
 * repair. Asks for approval before a power cycle that the `repair` key does not allow.
 */
export default defineRunbook(
  {
    id: "repair-now",
    revision: 6,
    ifInterrupted: restartRunAfterBoot,
    on: repairRequested,
    acts: repair.acts,
    aim: "on",
    cancelOn: nodeRetired,
    overtakenBy: nodeReady,
    question: repair.question,
    timeout: repair.timeout,
    traits: {
      operation: "a repair",
      worksOn: "machine",
      takesOverFrom: [],
      quietHours: "ignores",
      mayRestartOneOfTwo: false,
      ifParentTimesOut: "continue",
      label: "Repairing",
      phrases: ["is being repaired", "was unhealthy, and is back in service", "was not repaired"],
      preview: previewRepair,
    },
  },
  ({ event, step, ports }) => repair.handler({ event, step, ports: ports as never }),
);
