import { z } from "zod";
import { duration, whole } from "#adapters/quantities.ts";
import { choice, flag, section } from "#adapters/values.ts";
import { type Duration, milliseconds } from "#events";
import { defaultWakesPerDay } from "#functions/shared/rules/policy.ts";
import { cron } from "./schedule.ts";

const count = whole(0, 100_000);

const between = (least: Duration, most: Duration) =>
  duration(most).refine((given) => milliseconds(given) >= milliseconds(least), {
    message: `This is shorter than ${least}`,
    params: { fix: `Use at least ${least}, because frequent starts wear out the hardware` },
  });

/** `scale` of a pool. */
export const scale = section({
  by: choice(["lightsout", "autoscaler", "orders"])
    .optional()
    .describe(
      "What makes scaling decisions; default autoscaler if that key is set, otherwise lightsout. With orders, machines wake and sleep only on request.",
    ),
  min: count.prefault("0").describe("Minimum number of machines that stay awake."),
  idle: between("10m", "7d")
    .prefault("10m")
    .describe("How long a machine must be empty before it sleeps; never less than three times its boot time."),
  consolidate: flag
    .default(false)
    .describe(
      "Steer new pods away from machines whose pods fit elsewhere, and after an hour move services off those that are at most half used. Jobs never move. Takes precedence over drain.",
    ),
  drain: flag
    .default(false)
    .describe("Also put a machine to sleep if its pods fit on other machines that are awake, and move pods that block a pending pod."),
  node: choice(["delete", "keep"]).prefault("delete").describe("What happens to the Node object while its machine is asleep."),
  airing: between("1d", "300d")
    .prefault("30d")
    .describe("A machine that has slept this long is woken for an hour, to renew its certificates."),
  wakesPerDay: whole(1, 144)
    .prefault(String(defaultWakesPerDay))
    .describe(
      "Keep a machine awake for a day after one workload wakes it this many times in a day, or all causes combined wake it twice as often.",
    ),
  schedule: z
    .array(
      section({
        at: cron.describe("When the period starts."),
        for: duration("7d").describe("How long the period lasts."),
        min: count.describe("Minimum number of machines that stay awake during the period."),
      }),
    )
    .default([])
    .describe("Scheduled periods with a higher minimum."),
});

export type ScaleConfig = z.output<typeof scale>;
