import { z } from "zod";
import { type Diagnosis, diagnosisCodes, evidenceSources } from "#adapters/operator/diagnosis.ts";
import { action } from "./action.ts";
import { component, rows } from "./component.ts";
import { timestamp } from "./run.ts";

const text = z.string().exactOptional();

export const diagnosis = component<Diagnosis>()(
  "Diagnosis",
  z
    .strictObject({
      code: z.enum(diagnosisCodes).describe("later releases may add codes"),
      subject: text.describe("the service, condition, taint or kind of part, where the code leaves that open"),
      summary: z.string().describe("the code and the subject in words"),
      cause: z.string().describe("stays the same until the machine has served for half an hour"),
      causeSince: timestamp,
      failedLastAt: timestamp.exactOptional().describe("only while it serves between outages"),
      since: timestamp,
      lasting: z.boolean().describe("false while the trouble is short and may pass"),
      evidence: rows({ source: z.enum(evidenceSources), at: timestamp, text: z.string() }),
      next: z.strictObject({
        command: text.describe("a command that is accepted now"),
        action: action.exactOptional().describe("the same command, as data"),
        hands: text.describe("what a person must do"),
      }),
      remedy: z
        .union([
          z.strictObject({ level: z.literal("restart"), service: z.string() }),
          z.strictObject({ level: z.enum(["reboot", "power-cycle", "hands"]) }),
        ])
        .exactOptional()
        .describe("the gentlest means that can mend it; absent if it is no matter for a repair"),
      podsCanEnd: z.boolean().describe("false if a drain would not end"),
    })
    .describe("why a machine that should serve does not, and what to do about it"),
);
