import { z } from "zod";
import { defineEvent } from "../define-event.ts";

/** The UPS of a machine has reached the stage at which the machine is shut down. With `offBy`, that person wants it off anyway. */
export const batteryOffRequested = defineEvent("battery-off-requested", {
  schema: z.strictObject({ machine: z.string(), reason: z.string(), offBy: z.string().optional() }),
  key: (data) => data.machine,
});

/** Mains and charge are steady again, and it is the turn of this machine to come back. */
export const batteryBackRequested = defineEvent("battery-back-requested", {
  schema: z.strictObject({ machine: z.string() }),
  key: (data) => data.machine,
});
