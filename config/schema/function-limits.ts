import { duration, whole } from "#adapters/quantities.ts";
import { section } from "#adapters/values.ts";

/** `functionLimits`: when the process of the site's functions is ended. */
export const functionLimits = section({
  memory: whole(200, 1_000_000)
    .optional()
    .describe("The most memory of that process, in MiB; default 2048, or half of the host's memory if that is less."),
  busy: duration("1h")
    .optional()
    .describe("How long code may run without awaiting anything, and an import may take; default 30s. A step's timeout extends it."),
});
