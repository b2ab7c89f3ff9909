import { z } from "zod";
import { timestamp } from "./run.ts";

const repairReason = z.enum(["quarantine", "gpu", "hold", "cordon"]);

export const outForRepair = z
  .strictObject({
    reason: repairReason.describe("the first of `reasons`"),
    reasons: z.array(repairReason).describe("gpu: a GPU is out of service; cordon: someone else has cordoned the Node"),
    text: z.string().describe("the reasons as display text"),
    since: timestamp.exactOptional().describe("the start of the oldest reason; absent if unknown, as for an annotation"),
  })
  .describe("why a machine is out for repair");
