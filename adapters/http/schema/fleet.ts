import { z } from "zod";
import type { Accepted, AttentionEntry } from "#events";
import type {
  ArmRow,
  DeadLetter,
  Health,
  Hold,
  MachineProblems,
  Outage,
  Question,
  Scorecard,
  Snapshot,
  UnknownMachine,
} from "../../operator/port.ts";
import { action } from "./action.ts";
import { sleepShadow } from "./capacity.ts";
import { component } from "./component.ts";
import { timestamp, verdict } from "./run.ts";

/** An accepted event. */
export const accepted = component<Omit<Accepted, "position">>()(
  "Accepted",
  z
    .strictObject({
      id: z.string(),
      runs: z.array(z.string()).describe("the runs it starts, or has started"),
      repeated: z.boolean().describe("the event was already known: nothing new starts"),
      waits: z.array(z.string()).exactOptional().describe("what its runs wait for now, with the command that ends that"),
    })
    .describe("an accepted event; its runs do the work"),
);

export const question = component<Question>()(
  "Question",
  z
    .strictObject({
      run: z.string(),
      function: z.string(),
      machine: z.string().exactOptional(),
      step: z.string(),
      nonce: z.string(),
      digest: z.string(),
      ask: z.string(),
      plan: z.unknown(),
      from: z.string().describe("who may answer"),
      except: z.string().exactOptional().describe("who may not approve, because they ordered it"),
      wipes: z.literal(true).exactOptional().describe("an approval lets disks be wiped"),
      until: timestamp,
    })
    .describe("a run's question to a person"),
);

export const attentionEntry = component<AttentionEntry>()(
  "AttentionEntry",
  z
    .strictObject({
      id: z.string().describe("stays the same while the cause is the same"),
      kind: z.string().exactOptional().describe("the kind of problem, such as storm; a site's own entries may have none"),
      severity: z.enum(["urgent", "normal", "news"]).describe("urgent cannot wait for the morning, normal can, news need only be read"),
      what: z.string(),
      why: z.string().exactOptional().describe("what was seen, if that adds something"),
      machines: z.array(z.string()),
      run: z.string().exactOptional().describe("the run that waits for an answer"),
      hands: z.string().exactOptional().describe("what a person must do outside Lightsout, because no command helps before that"),
      commands: z.array(z.string()).describe("what to type, the likeliest first"),
      actions: z.array(action).exactOptional().describe("the lightsout commands among them, as data"),
      since: timestamp,
    })
    .describe("something that needs a person; it ends with its cause"),
);

export const freeze = component<{ reason: string; by: string; since: string }>()(
  "Freeze",
  z
    .strictObject({ reason: z.string(), by: z.string(), since: z.string().describe("empty for a STOP file") })
    .describe("the stop of every act"),
);

export const hold = component<Hold>()(
  "Hold",
  z
    .strictObject({
      scope: z.string(),
      name: z.string(),
      reason: z.string(),
      by: z.string(),
      since: timestamp,
      until: timestamp.exactOptional().describe("absent: until somebody releases it"),
    })
    .describe("an order not to act on something"),
);

export const outage = component<Outage>()(
  "Outage",
  z
    .strictObject({
      now: timestamp.describe("when this was seen, by the server's clock"),
      lost: z.array(
        z.strictObject({
          machine: z.string(),
          since: timestamp.exactOptional().describe("absent if the machine has no open incident"),
          state: z.string().describe("what is being done about it, or what prevents that"),
          run: z.string().exactOptional(),
          sick: z.string().exactOptional().describe("the cause, if it is sick and not silent: a recovery does nothing for it"),
        }),
      ),
      of: z.int().describe("how many machines should be on"),
      common: z
        .array(z.strictObject({ what: z.string(), lost: z.int(), of: z.int() }))
        .describe("what most of them share, and not all machines: a switch, a PDU, a rack, a pool"),
      storms: z.array(z.string()).describe("groups of which too many are lost, or were a moment ago: no recovery begins there"),
    })
    .describe("which of the machines that should be on are lost now"),
);

export const deadLetter = component<DeadLetter>()(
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

export const scorecard = component<Scorecard>()(
  "Scorecard",
  z
    .strictObject({
      days: z.int(),
      sleep: sleepShadow.exactOptional(),
      totals: z.strictObject({ decided: z.int(), cameBackAlone: z.int(), switchedLater: z.int(), heldBack: z.int(), open: z.int() }),
      rows: z
        .array(
          z.strictObject({
            run: z.string(),
            function: z.string(),
            machine: z.string(),
            at: timestamp,
            would: z.string(),
            verdicts: z.array(verdict),
            heldBackBy: z.array(z.string()).describe("guards that would have stopped it at any trust level"),
            // biome-ignore lint/suspicious/noThenProperty: a field of the response, which never holds a function.
            then: z.enum(["came-back-alone", "switched-later", "open"]),
            afterMs: z.number().exactOptional(),
          }),
        )
        .describe("the oldest first"),
    })
    .describe("what Lightsout would have done where trust is observe, and what happened afterwards"),
);

const who = { site: z.string(), version: z.string() };

export const health = component<Health & { site: string; version: string }>()(
  "Health",
  z
    .strictObject({
      ...who,
      ok: z.boolean(),
      store: z.strictObject({ ok: z.boolean(), detail: z.string() }),
      cluster: z.strictObject({ ok: z.boolean(), detail: z.string() }),
      runs: z.strictObject({ working: z.int(), parked: z.int() }),
      frozen: z.boolean(),
      attention: z.strictObject({ urgent: z.int(), normal: z.int(), news: z.int() }).describe("how many things need a person"),
      upToDate: z.boolean(),
    })
    .describe("whether Lightsout is healthy"),
);

export const unknownHealth = component<{ ok: false; detail: string; site: string; version: string }>()(
  "UnknownHealth",
  z.strictObject({ ...who, ok: z.literal(false), detail: z.string() }).describe("the health could not be read"),
);

export const briefHealth = component<{ ok: boolean }>()(
  "BriefHealth",
  z.strictObject({ ok: z.boolean() }).describe("the answer without a token"),
);

export const machineProblems = component<MachineProblems>()(
  "MachineProblems",
  z.strictObject({
    machine: z.string(),
    problems: z
      .array(
        z.strictObject({
          code: z.string(),
          level: z.enum(["error", "warning"]),
          path: z.string(),
          message: z.string(),
          fix: z.string(),
        }),
      )
      .describe("errors first"),
  }),
);

export const refusedBoot = z.strictObject({ address: z.string(), at: timestamp, why: z.string() });

export const unknownMachine = component<UnknownMachine>()(
  "UnknownMachine",
  z
    .strictObject({
      uuid: z.string().exactOptional(),
      serial: z.string().exactOptional(),
      macs: z.array(z.string()),
      address: z.string(),
      at: timestamp,
      why: z.string().describe("why it matches no machine"),
    })
    .describe("a machine that asked the boot server and is not in the inventory; its identity is what it claims"),
);

export const armRow = component<ArmRow>()(
  "Arm",
  z
    .strictObject({
      machine: z.string(),
      run: z.string(),
      state: z.enum(["armed", "taken", "consumed", "disarmed"]),
      boots: z.string().describe("the kernel that it lets the machine load"),
      expires: timestamp,
      evidence: z.array(z.strictObject({ stage: z.string(), at: timestamp, detail: z.string() })).describe("what was seen, oldest first"),
      refused: z.array(refusedBoot).describe("who else asked to boot as this machine, and was refused"),
    })
    .describe("a machine's last permission to boot from the network"),
);

export const snapshot = component<Snapshot>()(
  "Snapshot",
  z
    .strictObject({ name: z.string(), bytes: z.int(), sha256: z.string(), at: timestamp, where: z.string() })
    .describe("a kept snapshot of etcd"),
);
