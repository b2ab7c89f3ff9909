import { z } from "zod";
import { defineEvent } from "./define-event.ts";

/** A run requests approval of its plan. The decision must name the run, the step, the nonce and the digest of exactly this plan. */
export const approvalRequested = defineEvent("approval-requested", {
  schema: z.strictObject({
    run: z.string(),
    step: z.string(),
    nonce: z.string(),
    digest: z.string(),
    ask: z.string(),
    plan: z.json(),
    from: z.string(),
    until: z.iso.datetime(),
  }),
  key: (data) => data.run,
});

/** An operator approved or declined a run's plan. */
export const approvalDecided = defineEvent("approval-decided", {
  origin: "operator",
  schema: z.strictObject({
    run: z.string(),
    step: z.string(),
    nonce: z.string(),
    digest: z.string(),
    approve: z.boolean(),
    note: z.string().optional(),
    /** The name of the hypervisor, if the request needs it. */
    confirm: z.string().optional(),
    /** Given without a prompt, so nobody may have read the question. An approval through the API is, unless it says `false`. */
    unprompted: z.boolean().optional(),
  }),
  key: (data) => data.run,
});
