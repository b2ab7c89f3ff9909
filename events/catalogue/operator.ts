import { z } from "zod";
import { defineEvent } from "./define-event.ts";
import { confirm, machine, reason } from "./fields.ts";

/** Release only what was set before this moment. For a release that may arrive late, such as from a button that was shown yesterday. */
const asOf = z.iso.datetime().optional();

/** What a hold covers. */
const holdScope = z.enum(["machine", "pool", "rack", "all"]);

/** Hold a machine, a pool, a rack or everything: Lightsout does not act on it until the hold is released or ends. */
export const holdRequested = defineEvent("hold-requested", {
  origin: "operator",
  schema: z.strictObject({ scope: holdScope, name: z.string().min(1), reason: z.string().min(1), until: z.iso.datetime().optional() }),
  key: (data) => data.name,
});

/** Release a hold or a quarantine. */
export const holdReleased = defineEvent("hold-released", {
  origin: "operator",
  schema: z.strictObject({ scope: holdScope, name: z.string().min(1), asOf }),
  key: (data) => data.name,
});

/** Freeze Lightsout: stop all actions on all machines immediately. */
export const freezeRequested = defineEvent("freeze-requested", {
  origin: "operator",
  schema: z.strictObject({ reason: z.string().min(1) }),
  key: () => "fleet",
});

/** End the freeze, so that actions resume. */
export const freezeReleased = defineEvent("freeze-released", {
  origin: "operator",
  schema: z.strictObject({ reason, asOf }),
  key: () => "fleet",
});

/** Replace a machine's measured peak draw, after a false reading or a change of hardware. A higher reading raises it again. */
export const peakCorrected = defineEvent("peak-corrected", {
  origin: "operator",
  schema: z.strictObject({ machine, watts: z.int().min(1).max(100_000) }),
  key: (data) => data.machine,
});

/** Set the trust of a machine or a pool: whether Lightsout only observes, asks for approval, or acts automatically. */
export const trustChanged = defineEvent("trust-changed", {
  origin: "operator",
  schema: z.strictObject({ scope: z.enum(["machine", "pool"]), name: z.string().min(1), trust: z.enum(["observe", "ask", "auto"]) }),
  key: (data) => data.name,
});

/** Accept a file that lacks many of the machines in use. Applies only to the file content that `id` identifies. */
export const inventoryAccepted = defineEvent("inventory-accepted", {
  origin: "operator",
  schema: z.strictObject({ id: z.string().regex(/^[0-9a-f]{12}$/) }),
  key: (data) => data.id,
});

const fingerprint = z.string().regex(/^[0-9a-f]{64}$/);
const board = z.strictObject({
  uuid: z.string().max(64).optional(),
  serial: z.string().max(256).optional(),
  macs: z.array(z.string().max(64)).max(256),
  certificate: fingerprint.optional(),
});

/** An admin accepts a new mainboard, which invalidates the drill. `pin` replaces a certificate that was trusted on first use. */
export const replacementAccepted = defineEvent("replacement-accepted", {
  origin: "operator",
  schema: z.strictObject({ machine, before: board, after: board, pin: fingerprint.optional() }),
  key: (data) => data.machine,
});

/** Cancel a run at its next step. If this would leave the machine half installed, `confirm` must name the machine. */
export const runCancelRequested = defineEvent("run-cancel-requested", {
  origin: "operator",
  schema: z.strictObject({ run: z.string().min(1), reason, confirm }),
  key: (data) => data.run,
});

/** Report the outcome of a parked run's action. If `abandon` would leave the machine half installed, `confirm` must name the machine. */
export const runResumeRequested = defineEvent("run-resume-requested", {
  origin: "operator",
  schema: z.strictObject({
    run: z.string().min(1),
    step: z.string(),
    word: z.enum(["happened", "did-not-happen", "abandon"]),
    confirm,
  }),
  key: (data) => data.run,
});

/**
 * An operator confirms that a machine is off, because its BMC cannot report it. The machine is treated as off until the given time, or
 * until it is seen running.
 */
export const offAttested = defineEvent("off-attested", {
  origin: "operator",
  schema: z.strictObject({ machine, reason: z.string().min(1), until: z.iso.datetime() }),
  key: (data) => data.machine,
});

/** An operator's confirmation that a machine is off has ended: it was withdrawn, or the machine was seen running. */
export const attestationEnded = defineEvent("attestation-ended", {
  origin: "operator",
  schema: z.strictObject({ machine, reason: z.string().min(1) }),
  key: (data) => data.machine,
});

/** For the audit log: a known caller was refused, or did something that has no event of its own, such as a login. */
export const auditNoted = defineEvent("audit-noted", {
  schema: z.strictObject({
    what: z.enum(["login", "logout", "link-made", "session-revoked", "disarm", "clear-outages", "console", "refused", "backup", "reload"]),
    detail: z.string(),
    machine: z.string().optional(),
    from: z.string().optional(),
  }),
  key: (data) => data.what,
});

/** Pause a function: no new run of it starts. Runs that have started continue. */
export const functionPaused = defineEvent("function-paused", {
  origin: "operator",
  schema: z.strictObject({ function: z.string().min(1), reason }),
  key: (data) => data.function,
});

/** Resume a paused function, and clear the reports of its past failures. */
export const functionResumed = defineEvent("function-resumed", {
  origin: "operator",
  schema: z.strictObject({ function: z.string().min(1) }),
  key: (data) => data.function,
});

/** The id of a problem on the attention list. Without `machines`, all its faults are meant. */
const faults = z.strictObject({
  problem: z.string().min(1).max(320),
  machines: z.array(machine).min(1).optional(),
  reason: z.string().max(500).optional(),
});

/** Accept the faults that a problem lists now. They no longer need attention, but new faults do. */
export const problemAccepted = defineEvent("problem-accepted", { origin: "operator", schema: faults, key: (data) => data.problem });

/** Withdraw the acceptance of a problem's faults. */
export const acceptanceWithdrawn = defineEvent("acceptance-withdrawn", { origin: "operator", schema: faults, key: (data) => data.problem });
