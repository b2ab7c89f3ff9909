import { z } from "zod";
import { diagnosisCodes } from "../diagnosis.ts";
import { logCauses } from "../outages.ts";
import { type Infer, named, rows } from "./component.ts";
import { timestamp } from "./run.ts";

const text = z.string();
const ms = z.number();
const cause = z.enum([...diagnosisCodes, ...logCauses]);
const durations = z
  .strictObject({ count: z.int(), medianMs: ms, maxMs: ms })
  .optional()
  .describe("the median and the maximum of `count` durations");

/** The figures of a machine, or the sums of several. */
const availability = {
  availability: z.number().optional().describe("upMs / (upMs + unplannedMs); absent if both are 0"),
  upMs: ms,
  unplannedMs: ms,
  plannedMs: ms,
  asleepMs: ms,
  offMs: ms,
  unknownMs: ms,
  outForRepairMs: ms.optional().describe("time out for repair and unable to take pods; a part of unplannedMs, plannedMs and offMs"),
  gpuHoursLost: z.number().optional().describe("all GPUs of a machine, for its downtime and its time out for repair; absent without GPUs"),
  waitingMs: ms.describe("time spent waiting for an operator during unplanned outages"),
  unplannedOutages: z.int(),
  plannedOutages: z.int(),
  endedWithoutPerson: z.int(),
  timeToRecover: durations,
  timeToFreePods: durations,
  savedKWh: z.number().optional(),
};

export const downtimes = rows({
  workload: text,
  ready: z.boolean(),
  downMs: ms,
  nodes: z.array(text).describe("where its pods became Ready"),
  text: text.describe("the downtime as display text"),
}).describe("the workloads that were Ready on the machine when it failed");

const outages = rows({
  machine: text,
  start: timestamp,
  podsFreedAt: timestamp.optional(),
  end: timestamp.optional(),
  durationMs: ms.optional().describe("absent if its start or its end was not observed"),
  waitingMs: ms,
  planned: z.boolean(),
  cause,
  summary: text,
  causedBy: z.strictObject({ run: text, function: text }).optional(),
  endedBy: z
    .strictObject({
      kind: z.enum(["lightsout", "person", "itself"]).describe("itself: includes manual work that Lightsout cannot see"),
      name: text.optional().describe("the person who requested or approved the run"),
      run: text.optional(),
    })
    .optional(),
  abandoned: z.literal(true).optional().describe("it ended because the machine was powered off or removed"),
  versions: z.strictObject({ os: text, kubelet: text }).describe("as the machine's Node reports them"),
  workloads: z.array(text),
  downtimes: downtimes.optional(),
  // `line` and `signature` quote the kernel, so they never go to chat.
  evidence: z
    .strictObject({ source: text, line: text, signature: text.describe("the same for crashes of the same kind, on any machine") })
    .optional(),
});

const segments = rows({ state: z.enum(["unplanned", "planned", "asleep", "off", "unknown"]), from: timestamp, to: timestamp }).describe(
  "the periods in which the machine was not up",
);
const patternKind = z.enum(["machine", "workload", "version", "signature", "group"]);

export const outageReport = named(
  "OutageReport",
  z
    .strictObject({
      since: timestamp,
      until: timestamp,
      total: z.strictObject({ machines: z.int(), ...availability }),
      savedMoney: z.number().optional().describe("calculated from watts.price"),
      unobserved: rows({ from: timestamp, to: timestamp }),
      pools: rows({ pool: text, machines: z.int(), ...availability }),
      machines: rows({ machine: text, pool: text, ...availability }).describe("sorted by unplanned downtime, highest first"),
      causes: rows({ cause, signature: text.optional(), summary: text, outages: z.int(), machines: z.int(), downMs: ms }),
      patterns: rows({ kind: patternKind, subject: text, machines: z.array(text), outages: z.int(), summary: text }).describe(
        "machines that fail repeatedly, and causes that several machines share; always covers the last 30 days",
      ),
      timeline: rows({ machine: text, segments }).describe("for the first 50 of `machines`"),
      outages: outages.describe("newest first"),
    })
    .describe("availability and outages in a period"),
);

export type OutageReport = Infer<typeof outageReport>;
export type OutageRow = OutageReport["outages"][number];
export type CrashEvidence = NonNullable<OutageRow["evidence"]>;
export type OutageEnder = NonNullable<OutageRow["endedBy"]>;
export type NodeVersions = OutageRow["versions"];
export type DurationSummary = NonNullable<Infer<typeof durations>>;
export type Availability = Omit<OutageReport["total"], "machines">;
export type OutagePattern = OutageReport["patterns"][number];
export type TimelineSegment = Infer<typeof segments>[number];
