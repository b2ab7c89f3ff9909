import { z } from "zod";
import { defineEvent } from "./define-event.ts";

const about = z.object({ run: z.string(), function: z.string(), machine: z.string().optional() });

/** A run is paused because the outcome of an action is unknown. It waits for an operator. */
export const runParked = defineEvent("run-parked", {
  schema: about.extend({ step: z.string(), reason: z.string(), undo: z.array(z.string()) }),
  key: (data) => data.run,
});

/**
 * A run ended. The `code` is `needless` if there was nothing to do, and `result` says what the run did or found. With `idle`, its function
 * was not called or ignored the event, and this event starts no function.
 */
export const runFinished = defineEvent("run-finished", {
  schema: about.extend({
    status: z.string(),
    reason: z.string().optional(),
    code: z.string().optional(),
    result: z.string().optional(),
    idle: z.literal(true).optional(),
  }),
  key: (data) => data.machine ?? data.run,
});

/**
 * A run with higher precedence needs the machine. The current run ends within seconds, unless an action is in progress, and the new
 * run takes over its pending cleanup, such as a cordon. With `urgent`, it does not wait for a shutdown or a boot either.
 */
export const runSuperseded = defineEvent("run-superseded", {
  schema: z.object({ run: z.string(), by: z.string(), function: z.string(), urgent: z.literal(true).optional() }),
  key: (data) => data.run,
});

/** A Lightsout instance that is shutting down has released an unfinished run. Another instance takes it over at once. */
export const runReleased = defineEvent("run-released", {
  schema: about.omit({ machine: true }),
  key: (data) => data.run,
});

/** An alert that starts one of your functions was resolved. `event` is the id of the event that reported the alert. */
export const alertEnded = defineEvent("alert-ended", {
  schema: z.object({ event: z.string() }),
  key: (data) => data.event,
});

/** A machine was quarantined: Lightsout does not act on it until an operator releases it. */
export const machineQuarantined = defineEvent("machine-quarantined", {
  schema: z.object({ machine: z.string(), reason: z.string(), run: z.string(), undo: z.array(z.string()) }),
  key: (data) => data.machine,
});
