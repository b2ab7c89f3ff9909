import { z } from "zod";
import type { CloudEvent, Entry, Json, Titled } from "#events";
import { component } from "./component.ts";
import { conduct, obligation, outcomeCode, runResult, runStatus, titled, verb, verdict } from "./run.ts";
import { role } from "./tokens.ts";

const actCode = z
  .enum([
    "not-needed",
    "restarted",
    "not-cordoned",
    "new-pods",
    "postponed",
    "evicts-more",
    "evidence-gone",
    "bmc-responds",
    "snapshot-old",
    "system-changed",
    "etcd-running",
    "etcd-failed",
    "installed",
    "taken-over",
  ])
  .exactOptional()
  .describe("distinguishes outcomes with the same result; later releases may add codes");

const json = z.custom<Json>().describe("any JSON");
const step = z.string();
const position = z.int().describe("the position in the event log");
const revision = z.int().describe("of the run's function");
const attempt = z.int();
const reason = z.string();
const door = z.string().exactOptional();

/** The CloudEvent fields that stored events and the public feed share. */
export const eventFields = {
  specversion: z.literal("1.0"),
  id: z.string(),
  source: z.string(),
  type: z.string(),
  subject: z.string(),
  datacontenttype: z.literal("application/json"),
  lsversion: z.int(),
  lsowner: z
    .enum(["site", "lightsout"])
    .exactOptional()
    .describe("whether the event is built in or defined by the site, if both define this type"),
  data: json,
};

const storedEvent = component<CloudEvent>()(
  "StoredEvent",
  z
    .strictObject({
      ...eventFields,
      time: z.string().exactOptional(),
      lsactor: z.string().exactOptional().describe("who sent it, as the entry point identified them"),
      lsrole: role.exactOptional().describe("on a site's own events: the role of the sender"),
      lsdoor: door.describe("the entry point that accepted it, and its host"),
      lscause: z.string().exactOptional().describe("the event that this one repeats"),
      lsauto: z.literal(true).exactOptional().describe("the event came from a program or a site's function, not from an operator"),
      lsapproved: z.literal(true).exactOptional().describe("with lsauto: the event carries out a plan that an operator approved"),
      lschain: z.string().exactOptional().describe("the functions whose runs led to this event"),
      lsdepth: z.int().exactOptional().describe("how many runs in quick succession led to this event"),
      lsinvoked: z.int().exactOptional().describe("set if step.invoke sent this event: how many such calls are nested"),
      lssince: z.string().exactOptional().describe("when the alert that this event reports started"),
      lschanged: z.string().exactOptional().describe("when the function that sent this event last made a change of its own"),
      lsmasked: z.literal(true).exactOptional().describe("the data has placeholders instead of secrets"),
    })
    .describe("a CloudEvent as it is stored"),
);

const blocked = z
  .strictObject({ reason: z.string(), waits: z.literal(true).exactOptional(), loop: z.array(z.string()).exactOptional() })
  .exactOptional()
  .describe("the function was paused, or in a loop");

const undone = z
  .enum(["not-done", "cannot-tell"])
  .exactOptional()
  .describe("on a `done` entry: the run continued without this action, which did not happen, or was sent and not confirmed");

/** The fields of every entry. */
const written = {
  v: z.int(),
  id: z.string(),
  by: z.string(),
  at: z.number().describe("Unix time in milliseconds, on the instance that wrote the entry"),
  uptime: z
    .strictObject({ boot: z.string(), ms: z.number() })
    .exactOptional()
    .describe("the monotonic clock of the host that wrote the entry"),
};

const entryOf = <const Is extends string, Shape extends z.ZodRawShape>(is: Is, shape: Shape) =>
  z.strictObject({ is: z.literal(is), ...shape, ...titled, undone, ...written });

export const entry = component<Titled<Entry>>()(
  "JournalEntry",
  z
    .discriminatedUnion("is", [
      entryOf("started", {
        function: z.string(),
        revision: revision.exactOptional(),
        key: z.string(),
        event: storedEvent,
        blocked,
        position,
      }),
      entryOf("interrupted", { cause: z.enum(["revision", "restored"]), reason, position: position.exactOptional() }),
      entryOf("restarted", { revision, position }),
      entryOf("fenced", { victim: z.string(), crashes: z.int().exactOptional() }),
      entryOf("released", {}),
      entryOf("inherited", { from: z.string(), obligations: z.array(obligation), before: z.array(z.string()).exactOptional() }),
      entryOf("done", {
        step,
        result: json.exactOptional(),
        position: position.exactOptional(),
        seen: z.string().exactOptional().describe("for an action that was left undone: the last response or error of its device"),
        timedOut: z.literal(true).exactOptional(),
        effect: z.enum(["change", "event", "end"]).exactOptional().describe("the step made a change, sent an event, or called the run off"),
        masked: z.literal(true).exactOptional().describe("the result has placeholders instead of secrets"),
      }),
      entryOf("failed", { step, attempt, error: z.string(), refused: z.string().exactOptional() }),
      entryOf("waiting", {
        step,
        reason,
        guard: z.string().exactOptional().describe("the guard that is blocking the run"),
        until: z.number().exactOptional(),
        left: z.number().exactOptional().describe("milliseconds left of a paused wait"),
        paused: z.boolean().exactOptional(),
        outage: z.literal(true).exactOptional().describe("the run is waiting for the Kubernetes API"),
        event: z.string().exactOptional().describe("the type of the event that the run is waiting for"),
        stalled: z.literal(true).exactOptional().describe("a recovery waits for a device that does not take its request"),
        overdue: z.array(z.string()).exactOptional().describe("set if the run's sleeps outlast its timeout: its key and its machines"),
        untimed: z.literal(true).exactOptional().describe("the run sleeps, which does not count against its timeout"),
      }),
      entryOf("obliged", { obligation }),
      entryOf("cleared", { kind: obligation.shape.kind }),
      entryOf("intent", {
        step,
        attempt,
        machine: z.string(),
        verb,
        settleMs: z.number(),
        inFlightMs: z.number().exactOptional(),
        before: z.string(),
        verdicts: z.array(verdict),
      }),
      entryOf("resumed", { step, attempt }),
      entryOf("outcome", {
        step,
        attempt,
        result: z.enum(["done", "already", "not-done", "cannot-tell"]),
        seen: z.string(),
        code: actCode,
        position,
        sent: z.literal(false).exactOptional().describe("nothing was sent: it does not count as an attempt"),
      }),
      entryOf("judged", { step, verdicts: z.array(verdict) }),
      entryOf("asked", {
        step,
        nonce: z.string(),
        digest: z.string(),
        ask: z.string(),
        plan: json,
        from: z.string(),
        except: z.string().exactOptional().describe("the requester, who may not approve"),
        wipes: z.boolean().exactOptional().describe("whether approving allows disks to be wiped"),
        until: z.number(),
        position,
      }),
      entryOf("decided", {
        step,
        digest: z.string(),
        approved: z.boolean(),
        who: z.string(),
        door,
        note: z.string().exactOptional(),
        unprompted: z.literal(true).exactOptional(),
      }),
      entryOf("parked", { step, reason, undo: z.array(z.string()), position }),
      entryOf("word", { step, word: z.enum(["happened", "did-not-happen", "abandon"]), who: z.string(), door }),
      entryOf("finished", {
        status: runStatus,
        code: outcomeCode,
        result: runResult,
        returned: z
          .union([z.strictObject({ text: z.string(), masked: z.boolean() }), z.strictObject({ whyLost: z.string() })])
          .exactOptional()
          .describe("the whole result for step.invoke, if reason is shortened or masked"),
        nesting: z.enum(["too-deep", "endless"]).exactOptional().describe("the run failed because functions invoke each other in a circle"),
        ...conduct,
        reason: z.string().exactOptional(),
        position: position.exactOptional(),
      }),
    ])
    .describe("one entry of a run's journal"),
);
