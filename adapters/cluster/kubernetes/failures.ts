import { BusyError, DeviceError, type Effect, excerpt, LightsoutError, messageOf, TooLongError } from "#events";
import { field, items, text } from "./json.ts";

export interface ApiCall {
  readonly method: "GET" | "POST" | "PUT" | "PATCH" | "DELETE";
  /** Type of a PATCH: merge patch (RFC 7386) or server-side apply. Default `merge`. */
  readonly patch?: "merge" | "apply";
  /** Path with query, such as `/api/v1/nodes?limit=5`. */
  readonly path: string;
  /** For errors: the machine or the resource. `operation` is what is done with it. */
  readonly target: string;
  readonly operation: string;
  readonly body?: unknown;
  /** Awaited immediately before a write is sent, when the connection is open and authenticated. Never called for a read. May throw. */
  readonly gate?: () => Promise<void>;
  /** Gets each `Warning` header of the response. */
  readonly onWarning?: (warning: string) => void;
  readonly signal?: AbortSignal | undefined;
}

/** The API's refusal of a request. It is kept with the error, for callers that retry. */
export interface Refusal {
  readonly status: number;
  readonly reason: string;
  readonly message: string;
  /** `details.causes[].message`: a blocked eviction names its PodDisruptionBudget here. */
  readonly causes: readonly string[];
  readonly retryAfterMs: number | undefined;
}

const refusals = new WeakMap<DeviceError, Refusal>();

/** The API's refusal, if `error` comes from a response with an HTTP error status. */
export function refusal(error: unknown): Refusal | undefined {
  return error instanceof DeviceError ? refusals.get(error) : undefined;
}

const hints: Readonly<Record<number, string>> = {
  401: "The API rejected these credentials: renew the kubeconfig",
  403: "Grant the user of the kubeconfig this permission (lightsout doctor names it and the file that grants it)",
  404: "Check the name: a Node's name must be the same as in the inventory",
  409: "The object was modified concurrently: read it again",
  429: "Try again later",
};

/** A budget or a webhook that refuses an eviction answers 429 too. */
const isVerdict = (said: readonly string[]) => said.some((one) => /disruption ?budget|admission webhook/i.test(one));

/**
 * The error for an HTTP status of 300 and above. A redirect or a 4xx changed nothing. A write that got a 5xx may have taken effect, and a
 * 5xx says nothing about the object.
 */
export function refusedError(call: ApiCall, status: number, body: unknown, raw: string, retryAfterMs: number | undefined): DeviceError {
  const reason = text(field(body, "reason")) ?? "";
  const message = text(field(body, "message")) ?? excerpt(raw, 200);
  const unreachable = status >= 500;
  // Admission comes before storage, and only this text tells a dead webhook from other internal errors.
  const isWebhookDown = status === 500 && message.includes("failed calling webhook");
  const effect: Effect = unreachable && call.method !== "GET" && !isWebhookDown ? "unknown" : "none";
  const causes = items(field(body, "details", "causes")).map((one) => text(field(one, "message")) ?? "");
  const about = { target: call.target, operation: call.operation, effect };
  const said = `HTTP ${status}${reason ? ` ${reason}` : ""}${message ? `: ${message}` : ""}`;
  const hint = hints[status];
  const error =
    status === 429 && !isVerdict([message, ...causes])
      ? new BusyError(about, said, retryAfterMs ?? 1000)
      : new DeviceError(unreachable ? "LO_CLUSTER_UNREACHABLE" : "LO_CLUSTER_REFUSED", about, said, {
          ...(hint !== undefined && { hint }),
          isTemporary: reason === "Conflict",
        });
  refusals.set(error, { status, reason, message, causes: causes.filter(Boolean), retryAfterMs });
  return error;
}

/** The error for a 2xx whose body is not JSON. Nobody knows whether a write took effect. */
export function protocolError(call: ApiCall, raw: string): DeviceError {
  const effect: Effect = call.method === "GET" ? "none" : "unknown";
  const about = { target: call.target, operation: call.operation, effect };
  return new DeviceError("LO_CLUSTER_PROTOCOL", about, `the response is not JSON: ${raw.slice(0, 80)}`, {
    hint: "Check that the server in the kubeconfig is a Kubernetes API, and that no proxy intercepts the request",
  });
}

/** The error for a request that got no response or was aborted by its signal. Returns a `DeviceError` unchanged. */
export function transportError(call: ApiCall, error: unknown, sent: boolean): DeviceError {
  if (error instanceof DeviceError) return error;
  const about = { target: call.target, operation: call.operation, effect: sent ? "unknown" : "none" } as const;
  if (error instanceof LightsoutError && error.code === "LO_CONFIG")
    return new DeviceError("LO_CLUSTER_UNREACHABLE", about, error.message, { ...(error.hint && { hint: error.hint }), cause: error });
  if (error instanceof TooLongError) {
    const hint = "Find out why the response is so large: kubectl get, with -o json and --chunk-size";
    return new DeviceError("LO_CLUSTER_PROTOCOL", about, `${call.path}: ${error.message}`, { hint, cause: error });
  }
  return new DeviceError("LO_CLUSTER_UNREACHABLE", about, `the Kubernetes API did not answer: ${seen(error)}`, {
    hint: sent ? "Read the object before trying again: the request may have arrived" : "Check the server in the kubeconfig and the network",
    cause: error,
  });
}

function seen(error: unknown): string {
  const code = field(error, "code") ?? field(error, "cause", "code");
  const message = messageOf(error);
  return typeof code === "string" && !message.includes(code) ? `${code} ${message}` : message;
}
