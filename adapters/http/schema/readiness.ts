import { z } from "zod";
import { type Readiness, readinessClasses, readinessStates, type SiteStatus } from "../../operator/readiness.ts";
import { component, rows } from "./component.ts";
import { attentionEntry } from "./fleet.ts";
import { runSummary, timestamp } from "./run.ts";

export const readiness = component<Readiness>()(
  "Readiness",
  z
    .strictObject({
      state: z.enum(readinessStates),
      code: z.string().exactOptional().describe("the cause, such as identity or bmc-login; later releases may add codes"),
      class: z.enum(readinessClasses).exactOptional().describe("the kind of cause; only a fault needs attention"),
      reason: z.string().exactOptional().describe("display text"),
    })
    .describe("what Lightsout would do if the machine hung now"),
);

const count = z.int();

export const siteStatus = component<SiteStatus>()(
  "SiteStatus",
  z
    .strictObject({
      site: z.string(),
      now: timestamp.describe("server time"),
      ok: z.boolean().describe("everything was verified, and nothing is wrong"),
      summary: z.string().describe("the most important finding, as display text"),
      machines: z.strictObject({ total: count, serving: count, notServing: count, off: count, unknown: count }),
      readiness: z.strictObject({ recover: count, ask: count, observe: count, blocked: count, unknown: count }),
      unprotected: rows({ ...readiness.shape, machines: z.array(z.string()) }).describe(
        "machines that would not be recovered automatically, by cause",
      ),
      problems: z.array(attentionEntry),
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
