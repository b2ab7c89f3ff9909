import { z } from "zod";
import { auditKinds } from "../audit.ts";
import { type Infer, named } from "./component.ts";
import { timestamp } from "./run.ts";

const auditEntry = named(
  "AuditEntry",
  z
    .strictObject({
      seq: z.int().describe("the position of the entry's event in the store"),
      at: timestamp.describe("by the store's clock"),
      kind: z.enum(auditKinds),
      who: z.string(),
      door: z
        .string()
        .optional()
        .describe("the interface and the host that received the request, such as http@rack-a; run/<id> if a run forwarded it"),
      what: z.string().describe("the type of an event, the id of a function, or what was noted without an event, such as login"),
      machine: z.string().optional(),
      data: z.record(z.string(), z.unknown()),
    })
    .describe("who did what, and through which interface"),
);

/** Newest first. A page can be short or empty even if more follow. */
export const auditPage = z.strictObject({
  entries: z.array(auditEntry),
  next: z.int().optional().describe("`before` of the next page; absent on the last page"),
});

export type AuditEntry = Infer<typeof auditEntry>;
export type AuditPage = Infer<typeof auditPage>;
