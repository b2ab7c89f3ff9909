import { z } from "zod";
import { readinessClasses, readinessStates } from "../readiness.ts";
import { type Infer, named, rows } from "./component.ts";
import { attentionEntry } from "./fleet.ts";
import { outForRepair } from "./repair.ts";
import { runSummary, timestamp } from "./run.ts";

export const readiness = named(
  "Readiness",
  z
    .strictObject({
      state: z.enum(readinessStates),
      // docs/how-to/drills.md#readiness-codes lists the codes.
      code: z
        .string()
        .exactOptional()
        .describe("the cause: a guard's name or code, or a dependency, such as identity or bmc-login; later releases may add codes"),
      class: z
        .enum(readinessClasses)
        .exactOptional()
        .describe("the kind of cause; only a fault needs attention, and a wait that does not end becomes a fault"),
      reason: z.string().exactOptional().describe("display text"),
    })
    .describe("what Lightsout would do if the machine hung now; only `recover` has no code, class and reason"),
);

const count = z.int();

export const siteStatus = named(
  "SiteStatus",
  z
    .strictObject({
      site: z.string(),
      now: timestamp.describe("server time"),
      ok: z.boolean().describe("everything was verified, and nothing is wrong"),
      summary: z.string().describe("the most important finding and how many serving machines are unprotected, as display text"),
      machines: z
        .strictObject({
          total: count,
          serving: count,
          notServing: count,
          off: count,
          unknown: count,
          outForRepair: count.exactOptional().describe("these machines are also in one of the other counts; absent if there are none"),
        })
        .describe("off: asleep, or powered off on request; serving, notServing and unknown count the remaining machines"),
      outForRepair: rows({ machine: z.string(), ...outForRepair.shape, serving: z.boolean() })
        .exactOptional()
        .describe("the machines that are out for repair: those that do not serve first, then the oldest"),
      readiness: z.strictObject({ recover: count, ask: count, observe: count, blocked: count, unknown: count }),
      unprotected: rows({ ...readiness.shape, machines: z.array(z.string()) }).describe(
        "machines that would not be recovered automatically, grouped by state, code and class, worst first; `reason` is that of the first machine",
      ),
      problems: z.array(attentionEntry).describe("the attention list, including approval requests"),
      questions: count.exactOptional().describe("runs that are waiting for an operator"),
      runs: z.array(runSummary).exactOptional().describe("runs that have not finished"),
      lightsout: z
        .strictObject({
          version: z.string(),
          store: z.strictObject({ ok: z.boolean(), detail: z.string() }),
          controllers: rows({
            name: z.string(),
            state: z.enum(["ok", "standby", "retrying", "failing", "hung"]),
            why: z.string().exactOptional(),
          }),
        })
        .describe("the health of the responding instance"),
    })
    .describe("the whole site; a part that cannot be read is absent"),
);

export type Readiness = Infer<typeof readiness>;
export type SiteStatus = Infer<typeof siteStatus>;
export type ReadinessGroup = SiteStatus["unprotected"][number];
