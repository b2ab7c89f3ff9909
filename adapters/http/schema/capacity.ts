import { z } from "zod";
import type { CapacityView, Saving, SleepShadow, WhyPod } from "../../operator/port.ts";
import { component, rows } from "./component.ts";
import { timestamp } from "./run.ts";

const text = z.string().exactOptional();
const number = z.number().exactOptional();
const time = timestamp.exactOptional();

const saved = component<Saving>()(
  "Saving",
  z.strictObject({ kWh: z.number(), money: number.describe("by watts.price") }).describe("what sleep saves against the idle draw"),
).exactOptional();

export const capacityView = component<CapacityView>()(
  "Capacity",
  z
    .strictObject({
      now: timestamp,
      halted: text.describe("why nothing wakes or sleeps by itself now"),
      pools: rows({ name: z.string(), by: z.string(), size: z.int(), awake: z.int().exactOptional(), asleep: z.int(), minimum: z.int() }),
      machines: rows({
        name: z.string(),
        pool: z.string(),
        state: z.enum(["serving", "waking", "returning", "leaving", "asleep", "away", "unknown"]),
        since: time,
        why: text,
        next: text.describe("what it waits for, or what keeps it as it is"),
        readyAt: time.describe("when a machine that wakes should serve"),
        sleepsAt: time,
        wakesAt: time.describe("when it is started for its next timed wake"),
        airsAt: time.describe("when it is woken to renew its certificates"),
        watts: number,
      }),
      causes: rows({
        cause: z.string(),
        since: timestamp,
        until: time,
        machine: text.describe("of a timed wake"),
        at: time.describe("the time for which a timed wake was ordered"),
        state: z.enum(["waking", "met", "waiting", "stopped"]),
        detail: z.string(),
      }),
      watts: z
        .strictObject({
          now: number,
          most: number.describe("the most that the machines which are on are known to draw"),
          limit: number,
          perRack: number,
          unmeasured: z.int().describe("how many machines are on and missing from now"),
        })
        .describe("of the whole site"),
      saved,
      ups: rows({
        name: z.string(),
        on: z.enum(["mains", "battery", "unknown"]),
        why: text,
        charge: number.describe("percent"),
        runtimeMs: number,
        watts: number,
      }),
    })
    .describe("which machines sleep, why, and what happens next; what is unknown is absent"),
);

export const whyPod = component<WhyPod>()(
  "WhyPod",
  z
    .strictObject({
      pod: z.string(),
      reason: z.enum([
        "not-pending",
        "unwatched",
        "settling",
        "stopped",
        "has-room",
        "chosen",
        "waking",
        "blocked",
        "full",
        "nothing-fits",
      ]),
      answer: z.string(),
      machine: text.describe("where the pod is expected to run"),
      why: text.describe("why that machine was chosen"),
      readyAt: time.describe("when that machine should serve, by its boot time; the pod's own start comes after that"),
      others: rows({ machines: z.array(z.string()), why: z.string() }).describe("why not the other machines of the pools that scale"),
    })
    .describe("why a machine does or does not wake for a pod"),
);

export const sleepShadow = component<SleepShadow>()(
  "SleepShadow",
  z
    .strictObject({
      saved,
      machines: rows({ machine: z.string(), sleeps: z.int(), asleepMs: z.number(), saved }),
      waits: rows({ pod: z.string(), machine: z.string(), at: timestamp, waitMs: z.number() }).describe(
        "pods that would have waited for a boot",
      ),
    })
    .describe("what sleep would have saved where trust is observe"),
);
