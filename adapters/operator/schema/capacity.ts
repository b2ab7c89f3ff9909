import { z } from "zod";
import { type Infer, named, rows } from "./component.ts";
import { timestamp } from "./run.ts";

const text = z.string().optional();
const number = z.number().optional();
const time = timestamp.optional();

const saving = named(
  "Saving",
  z
    .strictObject({ kWh: z.number(), money: number.describe("calculated from watts.price, and in its currency") })
    .describe("savings from sleep, compared with the idle power draw"),
);
const saved = saving.optional();

const gpuUse = {
  model: text,
  total: z.number().describe("as offered to pods, so a shared or partitioned GPU counts as several"),
  used: number.describe("how many are allocated to pods"),
};

export const capacityView = named(
  "Capacity",
  z
    .strictObject({
      now: timestamp,
      halted: text.describe("why automatic wake and sleep are currently blocked"),
      pools: rows({
        name: z.string(),
        by: z.string().describe("who decides when the pool's machines wake and sleep"),
        size: z.int(),
        awake: z.int().optional(),
        asleep: z.int(),
        minimum: z.int(),
      }),
      machines: rows({
        name: z.string(),
        pool: z.string(),
        state: z.enum(["serving", "waking", "returning", "leaving", "asleep", "away", "unknown"]),
        since: time,
        why: text,
        next: text.describe("what the machine is waiting for, or why it stays in this state"),
        stays: text.describe("why a machine in service stays awake"),
        readyAt: time.describe("when a waking machine is expected to be in service, based on its boot time"),
        sleepsAt: time,
        wakesAt: time.describe("when the machine is powered on for its next timed wake"),
        airsAt: time.describe("when the machine is woken to renew its certificates"),
        watts: number,
        gpus: z.strictObject(gpuUse).optional(),
      }).describe("the machines of scaling pools, and all other sleeping machines"),
      gpus: rows({ ...gpuUse, asleep: z.number() })
        .optional()
        .describe("the GPUs of `machines`, by model"),
      causes: rows({
        cause: z.string(),
        since: timestamp,
        until: time,
        machine: text.describe("set for a timed wake"),
        at: time.describe("the requested time of a timed wake"),
        state: z.enum(["waking", "met", "waiting", "stopped"]).describe("waiting: no machine is waking for this cause now"),
        detail: z.string(),
      }),
      watts: z
        .strictObject({
          now: number,
          most: number.describe("the known peak power draw of the powered-on machines"),
          limit: number,
          perRack: number,
          unmeasured: z.int().describe("how many powered-on machines are not included in `now`"),
        })
        .describe("for the whole site; `now` and `most` exclude machines for which they are unknown"),
      // The total of `machines`.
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
    .describe("which machines are asleep, why, and what happens next; unknown values are omitted, never 0"),
);

export const whyPod = named(
  "WhyPod",
  z
    .strictObject({
      pod: z.string(),
      reason: z
        .enum(["not-pending", "unwatched", "settling", "stopped", "has-room", "chosen", "waking", "blocked", "full", "nothing-fits"])
        .describe("blocked: a machine fits, but may not be woken; full: other pods have taken every machine that fits"),
      answer: z.string(),
      machine: text.describe("where the pod is expected to run"),
      why: text.describe("why that machine was chosen"),
      readyAt: time.describe(
        "when that machine is expected to be in service, based on its boot time; excludes the pod's startup time; absent while a guard or an operator blocks the wake",
      ),
      others: rows({ machines: z.array(z.string()), why: z.string() }).describe(
        "why the other machines in scaling pools were not chosen, grouped by reason",
      ),
    })
    .describe("why a machine does or does not wake for a pod"),
);

export const sleepShadow = named(
  "SleepShadow",
  z
    .strictObject({
      saved,
      machines: rows({ machine: z.string(), sleeps: z.int(), asleepMs: z.number(), saved }),
      waits: rows({ pod: z.string(), machine: z.string(), at: timestamp, waitMs: z.number() }).describe(
        "pods that would have waited for a boot because no awake machine had room, oldest first",
      ),
    })
    .describe("a low estimate of what sleep would have saved for machines in observe mode"),
);

export type Saving = Infer<typeof saving>;
export type CapacityView = Infer<typeof capacityView>;
export type CapacityRow = CapacityView["machines"][number];
export type CauseRow = CapacityView["causes"][number];
export type UpsRow = CapacityView["ups"][number];
export type WhyPod = Infer<typeof whyPod>;
export type SleepShadow = Infer<typeof sleepShadow>;
