import { z } from "zod";
import { type Duration, durationPattern, isDuration, milliseconds } from "../util/duration.ts";

/** How long a machine stays awake after a wake. */
export const awakeFor = z
  .string()
  .regex(durationPattern, "use a duration such as 30m or 2h")
  .refine((text) => !isDuration(text) || milliseconds(text) <= milliseconds("7d"), "at most 7d") as unknown as z.ZodType<
  Duration,
  Duration
>;
