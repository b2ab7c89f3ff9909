import { z } from "zod";
import { defineEvent } from "./define-event.ts";
import { awakeFor, machine, reason } from "./fields.ts";

/** Set if Lightsout has decided this itself. The run then checks that the reason still holds. */
const planned = z.literal(true).optional();

/**
 * Wake sleeping machines: one `machine`, `add` more of a `pool`, or as many as it takes `to` have that number awake. They stay awake `for`
 * that long, by default an hour. A request replaces the earlier one with the same `cause`. Without a machine or a pool, it wakes what pending
 * pods and the minimums of pools need; an operator may then name a `cause` that was stopped, to try it again. With `at`, the `machine` is
 * wanted from that time on. `cancel` ends its requests for that time, or for all times.
 */
export const scaleUpRequested = defineEvent("scale-up-requested", {
  origin: "external",
  schema: z
    .strictObject({
      machine: machine.optional(),
      pool: z.string().min(1).optional(),
      add: z.int().min(1).max(100_000).optional(),
      to: z.int().min(0).max(100_000).optional(),
      for: awakeFor.optional(),
      at: z.iso.datetime({ offset: true, error: "use a valid time with an offset, such as 2027-06-30T22:00:00+02:00" }).optional(),
      cancel: z.literal(true).optional(),
      cause: z.string().min(1).max(400).optional(),
      reason: z.string().max(500).optional(),
    })
    .refine(({ machine, pool }) => machine === undefined || pool === undefined, "specify a machine or a pool, not both")
    .refine(({ at, cancel, machine }) => (at ?? cancel) === undefined || machine !== undefined, "at and cancel need a machine")
    .refine(
      ({ add, pool, to }) => [add, to].filter((count) => count !== undefined).length === (pool === undefined ? 0 : 1),
      "specify pool with either add (additional machines) or to (total machines)",
    ),
  key: () => "capacity",
});

/** Wake a sleeping machine and bring it into service. It stays awake `for` at least that long. Machines powered off on request stay off. */
export const wakeRequested = defineEvent("wake-requested", {
  origin: "operator",
  // Hundreds of wakes must not delay a person's order.
  lane: "std",
  schema: z.strictObject({ machine, for: awakeFor.optional(), reason, planned }),
  key: (data) => data.machine,
});

/** Put an empty machine to sleep. With `drain`, its pods are evicted first. The machine can be woken again on demand. */
export const sleepRequested = defineEvent("sleep-requested", {
  origin: "operator",
  lane: "std",
  schema: z.strictObject({ machine, drain: z.boolean().default(false), reason, planned }),
  key: (data) => data.machine,
});

/** A pending `pod` fits on no machine, but would fit on this one without the pods in `evicts`, which have room elsewhere. */
export const podBlocked = defineEvent("pod-blocked", {
  origin: "internal",
  lane: "std",
  schema: z.strictObject({ machine, pod: z.string().min(1), evicts: z.array(z.string().min(1)).min(1) }),
  key: (data) => data.machine,
});
