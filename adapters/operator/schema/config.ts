import { z } from "zod";
import { type Infer, named } from "./component.ts";

export const machineProblems = named(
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

/** What a check has skipped. */
export const skippedCheck = z.strictObject({
  what: z.string(),
  why: z.string(),
  machines: z.array(z.string()).readonly().describe("empty unless machines were skipped"),
});

export type MachineProblems = Infer<typeof machineProblems>;
export type NotChecked = Infer<typeof skippedCheck>;
