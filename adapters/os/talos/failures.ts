import { Code, ConnectError } from "@connectrpc/connect";
import {
  DeviceError,
  type DeviceErrorCode,
  type Effect,
  excerpt,
  LightsoutError,
  messageOf,
  TooLongError,
  UnsupportedError,
} from "#events";
import { PeerError } from "./handshake.ts";

/** The operation that failed. */
export interface Attempt {
  readonly machine: string;
  /** Name of the operation as in talosctl: `reboot`, `etcd member list`. */
  readonly operation: string;
  /** Whether a request that changes something can have reached the machine. */
  readonly sent: boolean;
}

const hints: Partial<Record<DeviceErrorCode, string>> = {
  LO_TALOS_UNREACHABLE: "Check the machine's address in the inventory and the network to its port 50000",
  LO_TALOS_AUTH: "Use a talosconfig of this cluster with the role that this call needs (os:admin for calls that change a machine)",
  LO_TALOS_CERTIFICATE: "Check that the address belongs to this machine and the talosconfig to its cluster",
};

/** Creates a `DeviceError`. The effect is `unknown` only if something was sent. */
export function talosError(attempt: Attempt, code: DeviceErrorCode, why: string, hint = hints[code], cause?: unknown): DeviceError {
  const effect: Effect = attempt.sent ? "unknown" : "none";
  return new DeviceError(code, { target: attempt.machine, operation: attempt.operation, effect }, why, {
    ...(hint === undefined ? {} : { hint }),
    cause,
  });
}

/** Status codes which mean that the machine did nothing. */
const refusals: Partial<Record<Code, DeviceErrorCode>> = {
  [Code.Unauthenticated]: "LO_TALOS_AUTH",
  [Code.PermissionDenied]: "LO_TALOS_AUTH",
  [Code.InvalidArgument]: "LO_TALOS_REFUSED",
  [Code.FailedPrecondition]: "LO_TALOS_REFUSED",
  [Code.NotFound]: "LO_TALOS_REFUSED",
  [Code.AlreadyExists]: "LO_TALOS_REFUSED",
};

/** Status codes for temporary problems, where the request itself is fine. */
const temporary = [Code.Unavailable, Code.ResourceExhausted, Code.Aborted, Code.Canceled];

/** The failed preconditions that pass by themselves. They have the same status as lasting ones, such as a wrong role. */
const notYet = /already in progress|not available yet|not in sync yet/;

const answers = new WeakMap<LightsoutError, { readonly code: Code; readonly message: string }>();

/** The status that the machine itself returned, if `error` was created from such a response. */
export function answerOf(error: unknown): { readonly code: Code; readonly message: string } | undefined {
  return typeof error === "object" && error !== null ? answers.get(error as LightsoutError) : undefined;
}

/** Converts an error that a call threw into one with a code and an effect. An error that already has both is returned unchanged. */
export function asTalosError(attempt: Attempt, error: unknown): Error {
  if (error instanceof DeviceError || error instanceof UnsupportedError) return error;
  const unsent = { ...attempt, sent: false };
  if (error instanceof PeerError) return talosError(unsent, "LO_TALOS_CERTIFICATE", error.message, error.hint);
  // The talosconfig has become unreadable, or its certificate is not valid now.
  if (error instanceof LightsoutError) return talosError(unsent, "LO_TALOS_AUTH", error.message, error.hint);
  if (error instanceof TooLongError) return talosError(attempt, "LO_TALOS_PROTOCOL", error.message, "Check the machine's console");
  if (!(error instanceof ConnectError)) return brokenError(attempt, error);
  // An error without a gRPC status was created on our side: the connection broke, or the response was invalid.
  if (!error.metadata.has("grpc-status")) {
    const connection = [Code.Unavailable, Code.Canceled, Code.Aborted].includes(error.code) || nodeCode(error) !== undefined;
    if (connection) return brokenError(attempt, error);
    return talosError(
      attempt,
      "LO_TALOS_PROTOCOL",
      `the response is not valid: ${shorten(error.rawMessage)}`,
      "Check that Talos listens on this port, and that no proxy intercepts the request",
      error,
    );
  }
  return answered(attempt, error.code, error.rawMessage);
}

/** Creates the error for a status that the machine returned. */
function answered(attempt: Attempt, code: Code, message: string): Error {
  const detail = `${Code[code] ?? code}${message ? `: ${shorten(message)}` : ""}`;
  const create = (): LightsoutError => {
    if (code === Code.Unimplemented) return new UnsupportedError(attempt.machine, attempt.operation, `the machine answered ${detail}`);
    if (code === Code.FailedPrecondition && notYet.test(message)) {
      const about = { target: attempt.machine, operation: attempt.operation, effect: "none" } as const;
      return new DeviceError("LO_TALOS_REFUSED", about, `the machine answered ${detail}`, { isTemporary: true });
    }
    const refused = refusals[code];
    if (refused) return talosError({ ...attempt, sent: false }, refused, `the machine answered ${detail}`);
    if (code === Code.DeadlineExceeded) return talosError(attempt, "LO_TALOS_TIMEOUT", `the machine answered ${detail}`);
    if (temporary.includes(code)) return talosError(attempt, "LO_TALOS_UNREACHABLE", `the machine answered ${detail}`);
    // Talos reports most of its own failures as Unknown or Internal, no matter how much it had done before.
    return talosError(attempt, "LO_TALOS_REFUSED", `the machine answered ${detail}`);
  };
  const error = create();
  answers.set(error, { code, message });
  return error;
}

/** Alerts with which a TLS server rejects the client's certificate. OpenSSL's name follows the last `ALERT_`. */
const certificateAlert = /_ALERT_((?:NO|BAD|UNSUPPORTED|UNKNOWN)_(?:CERTIFICATE|CA)|CERTIFICATE_\w+|ACCESS_DENIED|DECRYPT_ERROR)$/;

/**
 * Creates the error for a connection that could not be opened or that broke. A peer that rejects our certificate ends the connection with a
 * TLS alert, which TLS 1.3 delivers after the handshake. In that case a retry does not help, and the server has not read the request.
 */
function brokenError(attempt: Attempt, error: unknown): DeviceError {
  const code = nodeCode(error);
  const why = [code, error instanceof ConnectError ? error.rawMessage : messageOf(error)];
  const detail = shorten([...new Set(why.filter(Boolean))].join(" "));
  const alert = certificateAlert
    .exec(code ?? "")?.[1]
    ?.replaceAll("_", " ")
    .toLowerCase();
  if (alert)
    return talosError(
      { ...attempt, sent: false },
      "LO_TALOS_AUTH",
      `the machine rejected Lightsout's certificate: ${alert}`,
      undefined,
      error,
    );
  return talosError(
    attempt,
    "LO_TALOS_UNREACHABLE",
    attempt.sent ? `the connection closed before Talos responded: ${detail}` : detail,
    undefined,
    error,
  );
}

function nodeCode(error: unknown): string | undefined {
  for (let at = error, depth = 0; typeof at === "object" && at !== null && depth < 5; depth++) {
    const { code, cause } = at as { code?: unknown; cause?: unknown };
    if (typeof code === "string") return code;
    at = cause;
  }
  return undefined;
}

const shorten = (text: string) => excerpt(text.replaceAll(/\s+/g, " "), 300);
