import { z } from "zod";
import { duration, whole } from "#adapters/quantities.ts";
import { choice, flag, section } from "#adapters/values.ts";
import { type Duration, milliseconds } from "#events";
import { defaultWakesPerDay } from "#functions/rules/policy.ts";
import { cron } from "./schedule.ts";

const count = whole(0, 100_000);

const between = (least: Duration, most: Duration) =>
  duration(most).refine((given) => milliseconds(given) >= milliseconds(least), {
    message: `This is shorter than ${least}`,
    params: { fix: `Write ${least} or more: every start wears the hardware` },
  });

/** `scale` of a pool. */
export const scale = section({
  by: choice(["lightsout", "autoscaler", "orders"])
    .optional()
    .describe("Who decides; default autoscaler if that key is set, else lightsout. With orders, nothing wakes or sleeps by itself."),
  min: count.prefault("0").describe("How many machines stay awake."),
  idle: between("10m", "7d")
    .prefault("10m")
    .describe("How long a machine must be empty before it sleeps; never less than three of its boots."),
  drain: flag.default(false).describe("Also puts a machine to sleep whose pods have room on other awake machines."),
  node: choice(["delete", "keep"]).prefault("delete").describe("What becomes of the Node object while its machine sleeps."),
  airing: between("1d", "300d")
    .prefault("30d")
    .describe("A machine that has slept this long is woken for an hour, to renew its certificates."),
  wakesPerDay: whole(1, 144)
    .prefault(String(defaultWakesPerDay))
    .describe("A machine that one workload wakes this often in a day, or all causes twice as often, stays awake for a day."),
  schedule: z
    .array(
      section({
        at: cron.describe("When it begins."),
        for: duration("7d").describe("How long it lasts."),
        min: count.describe("How many machines are awake during that time."),
      }),
    )
    .default([])
    .describe("Times with a higher minimum."),
});

export type ScaleConfig = z.output<typeof scale>;
