import { z } from "zod";
import type { Infer } from "./component.ts";
import { outcome } from "./run.ts";

const eventField = z.strictObject({
  name: z.string(),
  required: z.boolean(),
  isText: z.boolean().describe("its value is a string"),
  choices: z.array(z.string()).exactOptional().describe("its possible values; as JSON, unless it is a string"),
});

/** A function with its trigger and its recent results. */
export const functionView = z.strictObject({
  id: z.string(),
  builtin: z.boolean(),
  description: z.string().exactOptional().describe("what a built-in function does, in one sentence"),
  replaces: z.literal(true).exactOptional().describe("it has the id of a built-in function, which therefore does not run"),
  warnings: z
    .array(z.strictObject({ at: z.string().exactOptional().describe("path:line"), text: z.string(), fix: z.string() }))
    .exactOptional()
    .describe("mistakes in its code that do not stop it"),
  event: z
    .strictObject({
      type: z.string(),
      fields: z.array(eventField).exactOptional().describe("the fields of its data; absent if its schema names none"),
    })
    .exactOptional()
    .describe("the event that starts a site's function, if an operator may send it"),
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
