import type { z } from "zod";
import { invalidEvent } from "../../bus/bus.ts";
import { TerminalError } from "../../util/errors.ts";

/** Validates the arguments of a step, because Node runs a site's functions without checking their types. */
export function parseArguments<Parsed>(call: string, schema: z.ZodType<Parsed>, given: unknown): Parsed {
  const parsed = schema.safeParse(given);
  if (parsed.success) return parsed.data;
  throw new TerminalError(invalidEvent(call, parsed.error.issues).message, {
    hint: "Correct the call: see docs/reference/function-api.md",
  });
}
