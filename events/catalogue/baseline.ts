import { z } from "zod";
import { defineEvent } from "./define-event.ts";
import { machine, reason } from "./fields.ts";

/** An operator accepts a machine's current devices as its baseline. */
export const baselineAccepted = defineEvent("baseline-accepted", {
  origin: "operator",
  schema: z.strictObject({
    machine,
    /** Replaces the list of kinds and items that are not compared. */
    ignore: z.array(z.string().min(1).max(320)).max(64).optional(),
    reason,
  }),
  key: (data) => data.machine,
});
