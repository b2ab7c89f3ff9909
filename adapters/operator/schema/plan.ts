import { z } from "zod";
import { type Infer, named } from "./component.ts";
import { way } from "./machine.ts";
import { rolloutTable } from "./rollout.ts";
import { titled, verdict } from "./run.ts";

const text = z.string().exactOptional();

export const plannedRun = named(
  "PlannedRun",
  z
    .strictObject({
      function: z.string(),
      steps: z.array(
        z.strictObject({
          step: z.string(),
          ...titled,
          what: z.string(),
          found: z.unknown().exactOptional().describe("what the step has read; `what` has it as JSON"),
          says: z.string().exactOptional().describe("what the step found or would do, as display text"),
          assumed: z.literal(true).exactOptional().describe("the step was not executed, so its result is made up"),
          verdicts: z.array(verdict).exactOptional(),
        }),
      ),
      ways: z.array(way).exactOptional().describe("set if the function changes the power of one machine"),
      // Set if the function is a rollout.
      rollout: rolloutTable.exactOptional(),
      warnings: z.array(z.string()).exactOptional().describe("risks that do not stop the run, each with what to do first"),
      stops: text.describe("where the run would stop, and why; absent if it would complete"),
      fails: text.describe("the part of `stops` that does not come from a guard"),
      needless: text.describe("why the run would have nothing to do"),
    })
    .describe("what a function would do for this event now"),
);

export type PlannedRun = Infer<typeof plannedRun>;
