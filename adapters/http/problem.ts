import { STATUS_CODES } from "node:http";
import { LightsoutError, RefusedError } from "#events";

/** An error with its HTTP status. */
export class ProblemError extends LightsoutError {
  override readonly name = "ProblemError";
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  constructor(status: number, code: string, detail: string, more: { hint?: string; headers?: Readonly<Record<string, string>> } = {}) {
    super(code, detail, more.hint === undefined ? {} : { hint: more.hint });
    this.status = status;
    this.headers = more.headers ?? {};
  }
}

/** The HTTP status by error code. The first match counts. */
const statuses: readonly (readonly [RegExp, number])[] = [
  [/^LO_UNKNOWN_|_UNKNOWN$/, 404],
  [/_FORBIDDEN$|^LO_APPROVAL_OWN$/, 403],
  [/_INVALID$|^LO_DURATION$/, 422],
  [/_AMBIGUOUS$|^LO_(DEAD_UNUSABLE|RUN_FINISHED|RUN_NOT_PARKED|QUESTION_CLOSED)$/, 409],
  [/^LO_STORE_TOO_BIG$/, 413],
  [/^LO_(REFUSED|UNSUPPORTED|DENIED|NOT_CONFIGURED|NOT_DECLARED|MACHINE_CONFIG|CONFIG_PATCH|DNSMASQ)$/, 409],
  [/^LO_STORE_FULL$/, 507],
  [/^LO_(STORE|CONTENTION|FUNCTION_UNAVAILABLE$)/, 503],
  [/^LO_(BMC|TALOS)_TIMEOUT$/, 504],
  [/^LO_((BMC|CLUSTER|TALOS)_|SNAPSHOT$)/, 502],
];

/** The HTTP status of an error; 500 for an unexpected one. */
export function statusOf(error: unknown): number {
  if (error instanceof ProblemError) return error.status;
  if (!(error instanceof LightsoutError)) return 500;
  const known = statuses.find(([pattern]) => pattern.test(error.code));
  return known?.[1] ?? (error instanceof RefusedError ? 409 : 500);
}

/** A serialised problem. */
interface ProblemResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly text: string;
}

/**
 * An error as `application/problem+json` (RFC 9457) with `code`, `detail` and `hint`. An unexpected error reveals no internals: its details
 * belong in the log.
 */
export function problemOf(error: unknown): ProblemResponse {
  const status = statusOf(error);
  const known = error instanceof LightsoutError;
  const body = {
    type: `urn:lightsout:problem:${known ? error.code : "LO_HTTP_INTERNAL"}`,
    title: STATUS_CODES[status] ?? "Error",
    status,
    code: known ? error.code : "LO_HTTP_INTERNAL",
    detail: known ? error.message : "Internal error in Lightsout; the request may or may not have taken effect",
    ...(known ? (error.hint === undefined ? {} : { hint: error.hint }) : { hint: "See the server's log before you try again" }),
  };
  const headers = error instanceof ProblemError ? error.headers : {};
  return { status, headers: { ...headers, "content-type": "application/problem+json" }, text: JSON.stringify(body) };
}

/** The response to a request that failed with this error. */
export function problemResponse(error: unknown): Response {
  const { headers, status, text } = problemOf(error);
  return new Response(text, { status, headers });
}
