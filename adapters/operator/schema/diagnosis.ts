import { z } from "zod";
import { type Diagnosis, diagnosisCodes, evidenceSources } from "../diagnosis.ts";
import { action } from "./action.ts";
import { component, rows } from "./component.ts";
import { timestamp } from "./run.ts";

const text = z.string().exactOptional();

export const diagnosis = component<Diagnosis>()(
  "Diagnosis",
  z
    .strictObject({
      code: z.enum(diagnosisCodes).describe("later releases may add codes"),
      subject: text.describe("the affected service, condition, taint or kind of part, if the code does not identify it"),
      summary: z.string().describe("the code and the subject as display text"),
      cause: z.string().describe("does not change until the machine has been healthy for 30 minutes"),
      causeSince: timestamp,
      failedLastAt: timestamp.exactOptional().describe("set only while the machine is healthy between outages"),
      since: timestamp,
      lasting: z.boolean().describe("false while the problem is recent and may be transient"),
      evidence: rows({ source: z.enum(evidenceSources), at: timestamp, text: z.string() }),
      next: z.strictObject({
        command: text.describe("a command that you can run now"),
        action: action.exactOptional().describe("the same command, as data"),
        hands: text.describe("the manual work that is needed"),
      }),
      remedy: z
        .union([
          z.strictObject({ level: z.literal("restart"), service: z.string() }),
          z.strictObject({ level: z.enum(["reboot", "power-cycle", "hands"]) }),
        ])
        .exactOptional()
        .describe("the least disruptive repair that can fix the problem; absent if no repair applies"),
      podsCanEnd: z.boolean().describe("false if a drain would not finish"),
    })
    .describe("why a machine is unexpectedly out of service, and what to do about it"),
);
