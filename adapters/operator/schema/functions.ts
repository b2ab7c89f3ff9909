import { z } from "zod";
import type { Infer } from "./component.ts";
import { outcome } from "./run.ts";

/** A function with its trigger and its recent results. */
export const functionView = z.strictObject({
  id: z.string(),
  builtin: z.boolean(),
  trigger: z.string().describe("the trigger, as display text"),
  nextAt: z.string().exactOptional().describe("when its schedule is next due, ISO 8601; absent while it is paused"),
  failing: z.literal(true).exactOptional().describe("it is listed as the problem function-error"),
  lastError: z
    .strictObject({ run: z.string(), at: z.string(), detail: z.string() })
    .exactOptional()
    .describe("its latest failed run; detail ends with the file and line, if they are known"),
  paused: z
    .strictObject({
      by: z.string(),
      since: z.string(),
      reason: z.string().exactOptional(),
      disabledCode: z.string().exactOptional().describe("the digest of the code that was disabled"),
    })
    .exactOptional(),
  disabled: z
    .literal(true)
    .exactOptional()
    .describe("Lightsout has disabled it, because its code crashes or hangs; paused is set too, and has the reason"),
  open: z.int().describe("how many of its runs have not finished"),
  recent: z.array(z.strictObject({ run: z.string(), at: z.string(), outcome })).describe("up to ten finished runs, newest first"),
});

export type FunctionView = Infer<typeof functionView>;
