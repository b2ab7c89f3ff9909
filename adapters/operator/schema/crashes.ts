import { z } from "zod";
import type { Infer } from "./component.ts";

const source = z
  .enum(["console", "bmc-log", "kernel-stream", "kernel-log"])
  .describe("the serial console, the BMC's log, the streamed kernel log, or the kernel log on the machine");

/** An unplanned outage, as every role may see it. */
export const crashSummary = z.strictObject({
  outage: z.int().describe("the outage's sequence number for this machine"),
  start: z.string().describe("ISO 8601"),
  line: z.string().exactOptional().describe("the log line that best explains the outage; absent if no source has one"),
  source: source.exactOptional(),
  logEndsBeforeMs: z
    .number()
    .exactOptional()
    .describe("how long before the outage the saved kernel log ends; Talos may not have written the last minute to disk"),
});

/** An unplanned outage with the full text from each source, which can contain secrets. */
export const crash = crashSummary.extend({
  texts: z.array(
    z.strictObject({ source, lines: z.array(z.string()), error: z.string().exactOptional().describe("why the source could not be read") }),
  ),
});

export type CrashSource = Infer<typeof source>;
export type CrashSummary = Infer<typeof crashSummary>;
export type Crash = Infer<typeof crash>;
export type CrashText = Crash["texts"][number];
