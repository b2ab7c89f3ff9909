import { z } from "zod";
import { defineEvent } from "./define-event.ts";
import { confirm, machine, reason } from "./fields.ts";
import { repairLevels } from "./repair-levels.ts";

/** A machine is unhealthy, and `repair` allows a level that was not tried for this cause yet. */
export const repairDue = defineEvent("repair-due", {
  schema: z.strictObject({ machine, reason: z.string() }),
  key: (data) => data.machine,
});

/** Repair an unhealthy machine at the level that its diagnosis requires, regardless of `repair`, mass failures and budgets. */
export const repairRequested = defineEvent("repair-requested", {
  origin: "operator",
  schema: z.strictObject({
    machine,
    /** Only this level, even if it was tried before. */
    level: z.enum(repairLevels).optional(),
    reason,
    confirm,
  }),
  key: (data) => data.machine,
});
