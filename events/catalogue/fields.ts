// Fields that many events share.
import { z } from "zod";
import { type Duration, durationPattern, isDuration, milliseconds } from "../util/duration.ts";

export const machine = z.string().min(1);
export const reason = z.string().optional();

/**
 * The machine's name again. Some orders are refused without it: for example if the machine runs Lightsout, is the only control plane, or
 * would be left half installed.
 */
export const confirm = z.string().optional();

/** A person's order for one machine. */
export const machineOrder = z.strictObject({ machine, reason, confirm });

/** How long a machine stays awake after a wake. */
export const awakeFor = z
  .string()
  .regex(durationPattern, "use a duration such as 30m or 2h")
  .refine((text) => !isDuration(text) || milliseconds(text) <= milliseconds("7d"), "at most 7d") as unknown as z.ZodType<
  Duration,
  Duration
>;
