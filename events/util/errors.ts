/**
 * The error tree. Every failure carries a stable `code`, and where there is one, a `hint`: the next thing to do.
 * Expected states (already off, timed out waiting) are values, not errors.
 */

export interface ErrorDetails {
  readonly hint?: string;
  readonly cause?: unknown;
}

/** The root of every error Lightsout throws on purpose. `code` is stable; `hint` says what to do next. */
export class LightsoutError extends Error {
  override readonly name: string = "LightsoutError";
  readonly code: string;
  readonly hint: string | undefined;
  constructor(code: string, message: string, details: ErrorDetails = {}) {
    super(message, details.cause === undefined ? undefined : { cause: details.cause });
    this.code = code;
    this.hint = details.hint;
  }
}

/** Thrown by a function to end its run as failed at once: the step is not tried again. */
export class TerminalError extends LightsoutError {
  override readonly name = "TerminalError";
  constructor(message: string, details: ErrorDetails = {}) {
    super("LO_TERMINAL", message, details);
  }
}

/** An action was refused because of a guard, the desired power state or a missing capability. Nothing was done. */
export class RefusedError extends LightsoutError {
  override readonly name: string = "RefusedError";
  constructor(message: string, details: ErrorDetails & { code?: string } = {}) {
    super(details.code ?? "LO_REFUSED", message, details);
  }
}

/** Whether every attempt of an act was rejected. The code decides, because a replay keeps no subclass. */
export const isRejection = (error: unknown): boolean => error instanceof RefusedError && error.code === "LO_REJECTED";

/** A machine lacks the requested capability (for example, Wake-on-LAN cannot power off). Nothing was sent. */
export class UnsupportedError extends RefusedError {
  override readonly name = "UnsupportedError";
  readonly capability: string;
  constructor(machine: string, capability: string, why: string, details: ErrorDetails = {}) {
    super(`${machine}: ${capability} is not available: ${why}`, { ...details, code: "LO_UNSUPPORTED" });
    this.capability = capability;
  }
}

/** An approval request was declined or timed out. */
export class DeniedError extends LightsoutError {
  override readonly name = "DeniedError";
  constructor(message: string, details: ErrorDetails = {}) {
    super("LO_DENIED", message, details);
  }
}

/** Whether a failed request can have changed the device: `none` = it certainly did not, `unknown` = it may have. */
export type Effect = "none" | "unknown";

export type DeviceErrorCode =
  | "LO_BMC_UNREACHABLE"
  | "LO_BMC_TIMEOUT"
  | "LO_BMC_AUTH"
  | "LO_BMC_LOCKED"
  | "LO_BMC_CERTIFICATE"
  | "LO_BMC_BUSY"
  | "LO_BMC_REFUSED"
  | "LO_BMC_PROTOCOL"
  | "LO_BMC_IDENTITY"
  | "LO_CLUSTER_UNREACHABLE"
  | "LO_CLUSTER_REFUSED"
  | "LO_CLUSTER_PROTOCOL"
  | "LO_TALOS_UNREACHABLE"
  | "LO_TALOS_TIMEOUT"
  | "LO_TALOS_AUTH"
  | "LO_TALOS_CERTIFICATE"
  | "LO_TALOS_REFUSED"
  | "LO_TALOS_PROTOCOL"
  | "LO_TALOS_IDENTITY"
  | "LO_SNAPSHOT"
  | "LO_STORAGE"
  | "LO_GATE_CLOSED";

/** A device or an API failed. Only `effect` says whether it is safe to repeat an act. */
export class DeviceError extends LightsoutError {
  override readonly name: string = "DeviceError";
  readonly effect: Effect;
  readonly target: string;
  readonly operation: string;
  /** Set if the cause passes by itself: the shortest pause before the next request. `LO_BMC_BUSY` always has it. */
  readonly retryAfterMs?: number | undefined;
  constructor(
    code: DeviceErrorCode,
    about: { target: string; operation: string; effect: Effect },
    message: string,
    details: ErrorDetails & { readonly isTemporary?: boolean; readonly retryAfterMs?: number | undefined } = {},
  ) {
    super(code, `${about.target}: ${about.operation}: ${message}`, details);
    this.effect = about.effect;
    this.target = about.target;
    this.operation = about.operation;
    if (details.isTemporary || code === "LO_BMC_BUSY") this.retryAfterMs = details.retryAfterMs ?? 0;
  }
}

/** The cluster's API asks for a pause, and has done nothing. A run waits that out like an outage, and it counts as no attempt. */
export class BusyError extends DeviceError {
  override readonly retryAfterMs: number;
  constructor(about: { target: string; operation: string }, message: string, retryAfterMs: number) {
    const { operation, target } = about;
    super("LO_CLUSTER_UNREACHABLE", { target, operation, effect: "none" }, message, { hint: "The API is busy: try again later" });
    this.retryAfterMs = retryAfterMs;
  }
}

/** The gate of an act allowed no request, because of an objection or because it was too late. Nothing reached the device. */
export class GateClosedError extends DeviceError {
  override readonly name = "GateClosedError";
  constructor(machine: string, verb: string, why: string) {
    super("LO_GATE_CLOSED", { target: machine, operation: verb, effect: "none" }, why);
  }
}

/** The gate allowed an act's first request, but its answer reached the function's process too late to send the request. */
export class GateMissedError extends GateClosedError {}

/** The effect of any thrown value: a `DeviceError` has its own, a refusal has none, and that of any other error is unknown. */
export function effectOf(error: unknown): Effect {
  if (error instanceof DeviceError) return error.effect;
  return error instanceof RefusedError ? "none" : "unknown";
}

/** Whether a device may have carried out the request that has failed with this error. */
export const hasUnknownEffect = (error: unknown): boolean => error instanceof DeviceError && error.effect === "unknown";

/**
 * The shortest pause after a temporary refusal that certainly had no effect; `undefined` for any other error. An act may have wrapped the
 * refusal in a `RefusedError`, which ends the run if the refusal lasts.
 */
export function pauseAfterRefusal(error: unknown): number | undefined {
  const refusal = error instanceof RefusedError ? error.cause : error;
  return refusal instanceof DeviceError && refusal.effect === "none" ? refusal.retryAfterMs : undefined;
}

/** Whether a device or another system has failed, refused or timed out, as opposed to a bug, a failure of the store or a lost run. */
export function isDeviceFailure(error: unknown): boolean {
  if (error instanceof LightsoutError) return !error.code.startsWith("LO_STORE") && error.code !== "LO_RUN_LOST";
  return error instanceof Error && (error.name === "TimeoutError" || error.name === "AbortError");
}

/** A thrown value as one line for a person: its message and its hint. */
export function explain(error: unknown): string {
  if (error instanceof LightsoutError)
    return error.hint === undefined ? error.message : `${error.message.replace(/\.$/, "")}. ${error.hint}`;
  // `fetch` says only "fetch failed". Its cause has the code and the address, or one error for each address of the host.
  const cause = error instanceof TypeError && error.cause instanceof Error ? error.cause : undefined;
  const causes = cause instanceof AggregateError && cause.errors.length > 0 ? cause.errors : [cause ?? []].flat();
  return causes.length > 0 ? `${messageOf(error)}: ${causes.map(messageOf).join(", ")}` : messageOf(error);
}

/** The message of anything that was thrown, without a hint. */
export const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));
