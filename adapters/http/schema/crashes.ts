import { z } from "zod";
import { crashSources } from "#adapters/operator/crashes.ts";

const source = z.enum(crashSources);

export const crashSummary = z.strictObject({
  outage: z.int().describe("the outage's sequence number for this machine"),
  start: z.string(),
  line: z.string().exactOptional().describe("the log line that best explains the outage"),
  source: source.exactOptional(),
  logEndsBeforeMs: z.number().exactOptional().describe("how long before the outage the saved kernel log ends"),
});

export const crash = crashSummary.extend({
  texts: z.array(z.strictObject({ source, lines: z.array(z.string()), error: z.string().exactOptional().describe("why it was not read") })),
});
