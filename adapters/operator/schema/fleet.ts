import { z } from "zod";
import type { Accepted, AttentionEntry } from "#events";
import { action, advice } from "./action.ts";
import { sleepShadow } from "./capacity.ts";
import { component, type Infer, named } from "./component.ts";
import { timestamp, titled, verdict } from "./run.ts";

/** An accepted event. */
export const accepted = component<Omit<Accepted, "position">>()(
  "Accepted",
  z
    .strictObject({
      id: z.string(),
      runs: z.array(z.string()).describe("the runs that the event starts or has started"),
      repeated: z.boolean().describe("the event is a duplicate, so no new run starts"),
      waits: z.array(z.string()).exactOptional().describe("what the runs are waiting for, with the command that unblocks them"),
    })
    .describe("an accepted event; its runs do the work"),
);

export const question = named(
  "Question",
  z
    .strictObject({
      run: z.string(),
      function: z.string(),
      machine: z.string().exactOptional(),
      machines: z
        .array(z.string())
        .exactOptional()
        .describe("the machines that the request names, or the control planes that one approval recovers while the Kubernetes API is down"),
      step: z.string(),
      title: titled.title,
      nonce: z.string(),
      digest: z.string(),
      ask: z.string(),
      plan: z.unknown(),
      from: z.string().describe("who may approve or decline"),
      except: z.string().exactOptional().describe("the requester, if the site requires someone else to approve"),
      confirm: z.string().exactOptional().describe("the name of a hypervisor, which an approval must repeat as confirm"),
      wipes: z.literal(true).exactOptional().describe("approving allows disks to be wiped"),
      until: timestamp,
    })
    .describe("an approval request from a run"),
);

export const attentionEntry = component<AttentionEntry>()(
  "AttentionEntry",
  z
    .strictObject({
      id: z.string().describe("stays the same while the cause is the same"),
      kind: z.string().exactOptional().describe("the kind of problem, such as storm; a site's own entries may have none"),
      severity: z
        .enum(["urgent", "normal", "news"])
        .describe("`urgent` needs attention now, `normal` can wait until morning, `news` is informational"),
      what: z.string(),
      why: z.string().exactOptional().describe("additional evidence, if any"),
      machines: z.array(z.string()),
      outForRepair: z.literal(true).exactOptional().describe("its machines are out for repair, and work on them may be the cause"),
      down: z.literal(true).exactOptional().describe("it is about machines that are down; such entries come first within their severity"),
      parts: z.array(z.string()).exactOptional().describe("the kinds of parts that have failed, such as drive"),
      run: z.string().exactOptional().describe("the run that is waiting for approval"),
      hands: z.string().exactOptional().describe("the manual work that is needed before any command can help"),
      commands: z.array(z.string()).describe("suggested commands, most likely first"),
      help: z.string().exactOptional().describe("the command that explains this kind of problem; see also GET /v1/problem-kinds/{kind}"),
      actions: z.array(action).exactOptional().describe("the lightsout commands among them, as data"),
      advice: advice.exactOptional(),
      since: timestamp,
    })
    .describe("a problem that needs attention; clears when its cause is resolved"),
);

export const freeze = named(
  "Freeze",
  z
    .strictObject({ reason: z.string(), by: z.string(), since: z.string().describe("empty for a STOP file") })
    .describe("a freeze, which blocks all actions"),
);

export const hold = named(
  "Hold",
  z
    .strictObject({
      scope: z.string(),
      name: z.string(),
      reason: z.string(),
      by: z.string(),
      since: timestamp,
      until: timestamp.exactOptional().describe("absent if the hold lasts until it is released"),
      extendedBy: z.string().exactOptional().describe("the program that has last extended the hold of somebody else"),
    })
    .describe("a hold, which blocks actions on a machine, a pool, a rack or everything"),
);

export const outage = named(
  "Outage",
  z
    .strictObject({
      now: timestamp.describe("when this was observed, in server time"),
      lost: z.array(
        z.strictObject({
          machine: z.string(),
          since: timestamp.exactOptional().describe("absent if the machine has no open incident"),
          state: z.string().describe("the recovery's progress, or what is blocking it"),
          run: z.string().exactOptional().describe("the run that has claimed the machine"),
          sick: z.string().exactOptional().describe("the cause, if the machine responds but is unhealthy; recovery does not apply to it"),
        }),
      ),
      of: z.int().describe("how many machines should be on, excluding those that an operator took out of service"),
      common: z
        .array(z.strictObject({ what: z.string(), lost: z.int(), of: z.int() }))
        .describe("a switch, PDU, rack or pool shared by most unresponsive machines, but not by the whole fleet"),
      storms: z.array(z.string()).describe("groups with a current or recent mass failure; no recovery starts in them"),
    })
    .describe("the machines that should be on but are not responding"),
);

const deadLetter = named(
  "DeadLetter",
  z
    .strictObject({
      seq: z.int(),
      at: timestamp,
      reason: z.string(),
      function: z.string().exactOptional(),
      run: z.string().exactOptional(),
      event: z.unknown(),
    })
    .describe("an event that could not start a run, or whose run failed"),
);

/** A page of dead letters, newest first. */
export const deadLetters = z.strictObject({ dead: z.array(deadLetter), older: z.boolean().describe("whether there are older ones") });

export const scorecard = named(
  "Scorecard",
  z
    .strictObject({
      days: z.int(),
      // Absent if no machine would have slept.
      sleep: sleepShadow.optional(),
      totals: z.strictObject({
        decided: z.int(),
        cameBackAlone: z.int(),
        switchedLater: z.int(),
        heldBack: z.int().describe("how many of `decided` a guard other than trust would have blocked"),
        open: z.int().describe("how many of `decided` have neither returned nor had their power changed yet"),
      }),
      rows: z
        .array(
          z.strictObject({
            run: z.string(),
            function: z.string(),
            machine: z.string(),
            at: timestamp,
            would: z.string().describe("what the run would have done, as display text"),
            verdicts: z.array(verdict).describe("every guard's verdict at that time"),
            heldBackBy: z.array(z.string()).describe("guards that would have stopped it at any trust level"),
            notRecovery: z
              .literal(true)
              .exactOptional()
              .describe("the run was not the recovery of an unresponsive machine, so `then` is never came-back-alone"),
            // biome-ignore lint/suspicious/noThenProperty: a field of the response, which never holds a function.
            then: z.enum(["came-back-alone", "switched-later", "open"]),
            afterMs: z.number().exactOptional().describe("the time from the decision to what `then` describes; absent while that is open"),
          }),
        )
        .describe("the decisions that were not carried out, oldest first"),
    })
    .describe("what Lightsout would have done for machines in observe mode, and what happened afterwards"),
);

const who = { site: z.string(), version: z.string() };

export const health = named(
  "Health",
  z
    .strictObject({
      ...who,
      ok: z.boolean(),
      store: z.strictObject({ ok: z.boolean(), detail: z.string() }),
      cluster: z.strictObject({ ok: z.boolean(), detail: z.string() }),
      runs: z.strictObject({ working: z.int(), parked: z.int() }),
      frozen: z.boolean(),
      attention: z.strictObject({ urgent: z.int(), normal: z.int(), news: z.int() }).describe("how many problems need attention"),
      upToDate: z
        .boolean()
        .describe("whether the current lightsout.yaml is in use; false while it cannot be read or applied, and the log says why"),
    })
    .describe("whether Lightsout is healthy"),
);

export const unknownHealth = named(
  "UnknownHealth",
  z.strictObject({ ...who, ok: z.literal(false), detail: z.string() }).describe("the health could not be read"),
);

export const briefHealth = named("BriefHealth", z.strictObject({ ok: z.boolean() }).describe("the response without a token"));

export const snapshot = named(
  "Snapshot",
  z
    .strictObject({ name: z.string(), bytes: z.int(), sha256: z.string(), at: timestamp, where: z.string() })
    .describe("a stored etcd snapshot"),
);

export type Question = Infer<typeof question>;
export type Hold = Infer<typeof hold>;
export type Outage = Infer<typeof outage>;
export type LostMachine = Outage["lost"][number];
export type DeadLetter = Infer<typeof deadLetter>;
export type DeadLetters = Infer<typeof deadLetters>;
export type Scorecard = Infer<typeof scorecard>;
export type ShadowRow = Scorecard["rows"][number];
export type Health = Omit<Infer<typeof health>, keyof typeof who>;
export type Snapshot = Infer<typeof snapshot>;
