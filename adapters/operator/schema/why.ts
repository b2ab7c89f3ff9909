import { z } from "zod";
import { advice } from "./action.ts";
import { type Infer, named } from "./component.ts";
import { crashSummary } from "./crashes.ts";
import { attentionEntry } from "./fleet.ts";
import { forecast } from "./forecast.ts";
import { incident, ledgerEntry } from "./ledger.ts";
import { drill, status, trusted, versions, way } from "./machine.ts";
import { refusedBoot } from "./netboot.ts";
import { readiness } from "./readiness.ts";
import { downtimes } from "./report.ts";
import { runSummary, story, timestamp, titled, verb, verdict } from "./run.ts";

const text = z.string().exactOptional();

export const why = named(
  "Why",
  z
    .strictObject({
      machine: z.string(),
      now: timestamp.describe("when this was observed, in server time"),
      attention: z
        .array(attentionEntry)
        .describe("the machine's problems that need attention, urgent ones first; those of a current outage precede all others"),
      outage: text.describe("what is being done about the machine's outage, unless a problem in attention describes that"),
      ledger: ledgerEntry,
      ways: z.array(way),
      incident: incident.exactOptional(),
      silence: z
        .strictObject({
          since: timestamp.describe("since when the machine is known to be unresponsive"),
          until: timestamp.describe("when recovery starts if the machine is still not responding"),
        })
        .exactOptional()
        .describe("set during the grace period of an unresponsive machine"),
      ...trusted,
      holds: z.array(z.string()),
      frozen: text,
      attested: text.describe(
        "who confirmed that the machine is off, if its BMC cannot report that, until when the confirmation is valid, and why",
      ),
      timedWakes: z.array(z.string()).exactOptional().describe("what each of the machine's timed wakes does, soonest first"),
      host: z.string().exactOptional().describe("the host on which a VM was last seen"),
      guests: z.array(z.string()).exactOptional().describe("the machines that were last seen on a hypervisor"),
      drill: drill.exactOptional(),
      failover: z
        .strictObject({
          hungMs: z.number(),
          offMs: z.number().exactOptional().describe("absent if no BMC can confirm that the machine is off"),
          signal: text.describe("the kind of its calibrated boot signal"),
          text: z.string().describe("the times as display text"),
          shorten: z.array(z.string()),
        })
        .exactOptional()
        .describe(
          "the expected time from a failure until its pods are deleted, unless a guard or an approval delays the recovery, and how to shorten it",
        ),
      eviction: z
        .strictObject({
          afterMs: z.number(),
          obstacle: text.describe("why no pod would be evicted now"),
          text: z.string().describe("the time and the obstacle as display text"),
        })
        .exactOptional()
        .describe("how long the machine may be silent before its stateless pods are evicted; absent without evictAfter"),
      forecast: forecast.exactOptional(),
      status: status.exactOptional(),
      readiness: readiness.exactOptional(),
      versions: versions.exactOptional(),
      downtimes: downtimes.exactOptional(),
      lastCrash: crashSummary.exactOptional().describe("its last unplanned outage"),
      refusedBoots: z
        .array(refusedBoot)
        .describe("clients that tried to boot as this machine and were refused when network boot was last enabled"),
      left: z.array(z.string()).describe("changes that runs left on the machine and that need manual cleanup"),
      silent: z.array(z.string()).describe("the sources that timed out and are missing from this response"),
      runs: z
        .array(
          z.strictObject({
            summary: runSummary,
            ...story,
            verdicts: z.array(verdict),
            act: z
              .strictObject({ step: z.string(), title: titled.title, verb: verb.exactOptional(), at: timestamp })
              .exactOptional()
              .describe("the action that the guards judged; `verb` is absent if they blocked it before it started"),
            ended: text,
          }),
        )
        .describe("unfinished and recently finished runs, with the latest guard verdicts"),
      answer: z.string().describe("a one-sentence summary"),
      advice: advice.exactOptional(),
    })
    .describe("why something was or was not done to a machine"),
);

export type Why = Infer<typeof why>;
export type Silence = NonNullable<Why["silence"]>;
export type Failover = NonNullable<Why["failover"]>;
export type WhyRun = Why["runs"][number];
