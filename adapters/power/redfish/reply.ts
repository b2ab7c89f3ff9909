import { type Clock, DeviceError, type DeviceErrorCode, excerpt, isObject } from "#events";
import { at, list, text, texts } from "../fields.ts";

/** One response of the BMC, whatever its status. */
export interface Reply {
  readonly status: number;
  /** The value of a header by its lower-case name. */
  readonly header: (name: string) => string | undefined;
  /** The JSON body; `undefined` if there is none or it is not JSON. */
  readonly body: unknown;
  /** A few words for evidence and messages, without secrets. */
  readonly summary: string;
}

/** One entry of `@Message.ExtendedInfo`. */
export interface Note {
  /** The last part of the MessageId: registries and their versions differ between firmwares, keys do not (DSP0266 9.5.11). */
  readonly key: string;
  readonly id: string;
  readonly message: string;
  readonly args: readonly string[];
}

/** Every message in a body, wherever the firmware put it: under `error`, at the top, as a list or as one object. */
export function notesOf(body: unknown): readonly Note[] {
  const entries = [...list(body, "error", "@Message.ExtendedInfo"), ...list(body, "@Message.ExtendedInfo"), ...list(body, "error")];
  // iLO 4 has its own list, and its own spelling of the id.
  if (text(body, "Type")?.startsWith("ExtendedError")) entries.push(...list(body, "Messages"));
  return entries.filter(isObject).flatMap((entry) => {
    const id = text(entry, "MessageId") ?? text(entry, "MessageID") ?? text(entry, "code") ?? "";
    const message = text(entry, "Message") ?? text(entry, "message") ?? "";
    if (id === "" && message === "") return [];
    return [{ key: id.slice(id.lastIndexOf(".") + 1), id, message, args: texts(entry, "MessageArgs") }];
  });
}

/** Status and first message as one short line. Hides `secret`, in case the BMC echoes it. */
export function summarize(status: number, body: unknown, secret: string): string {
  const note = notesOf(body)[0];
  const detail = note ? `${status} ${[note.key, note.message].filter((part) => part !== "").join(": ")}` : String(status);
  return excerpt((secret.length > 3 ? detail.replaceAll(secret, "***") : detail).replace(/\s+/g, " "), 300);
}

/** The BMC has no free session. It says so with 400 (iLO), 401, 403 or 503 (iDRAC's RAC0218). */
const noSession = new Set(["SessionLimitExceeded", "CreateLimitReachedForResource", "RAC0218"]);
/** Other firmware has an id of its own for it, or only words. */
const sessionsFull =
  /(max(imum)?|too ?many) ?(number ?)?(of ?)?(\w{1,12} ){0,2}sessions|session ?(count ?)?limit|no ?(more|free|available) ?sessions?/i;
export const hasNoFreeSession = (reply: Reply): boolean =>
  notesOf(reply.body).some(({ key, message }) => noSession.has(key) || sessionsFull.test(key) || sessionsFull.test(message));

/** Temporary conditions: the request can be retried later. */
const temporary = new Set([
  "ResourceExhaustion",
  "ResetInProgress",
  "UnableToModifyDuringSystemPOST",
  "ActionParameterValueConflict",
  "SYS518",
  "ServiceTemporarilyUnavailable",
  "ServiceShuttingDown",
  "ServiceInUnknownState",
  "LoginAttemptDelayed",
]);

/** Whether a refusal passes by itself, whatever its status. */
export const isPassing = (reply: Reply): boolean =>
  reply.status === 503 || reply.status === 429 || hasNoFreeSession(reply) || notesOf(reply.body).some(({ key }) => temporary.has(key));

/** Whether the BMC says that it is not ready yet, unlike the bare 503 of a proxy that may have passed the request on. */
export const isUnavailable = (reply: Reply): boolean =>
  reply.status === 503 &&
  (reply.header("retry-after") !== undefined || notesOf(reply.body).some(({ key }) => key === "ServiceTemporarilyUnavailable"));

/**
 * Whether an error still has the identity and the power state. OpenBMC answers like this when one of the services behind a resource fails
 * (github.com/openbmc/bmcweb/issues/98).
 */
export const isPartialResource = ({ body, status }: Reply): boolean =>
  status === 500 && text(body, "PowerState") !== undefined && (text(body, "UUID") ?? text(body, "SerialNumber")) !== undefined;

/** Throws the BMC's error if a partial resource lacks this property, because its absence then means nothing. */
export function requireProperty(reply: Reply, property: string, target: string): void {
  if (at(reply.body, property) === undefined) accepted(reply, { target, operation: `read ${property}`, changes: false });
}

/** Whether a response refuses the login or the session. */
export const isUnauthorized = (reply: Reply): boolean => reply.status === 401 && !isPassing(reply);

const statuses = new WeakMap<object, number>();
/** The status of the response for which `accepted` threw this error. */
export const statusOfError = (error: unknown): number | undefined => (error instanceof DeviceError ? statuses.get(error) : undefined);

const unlicensed = new WeakSet<object>();
/** Whether `accepted` threw this error because the BMC lacks a licence. */
export const lacksLicence = (error: unknown): boolean => error instanceof DeviceError && unlicensed.has(error);
export const licenceHint = "Install the licence that this feature needs on the BMC, such as Supermicro's DCMS or iLO Advanced";

/** The request that an error is about. `changes` marks a request that would change the machine. */
export interface About {
  readonly target: string;
  readonly operation: string;
  readonly changes: boolean;
}

/**
 * Returns an accepted reply (2xx) and throws a `DeviceError` for any other. If a change gets a 3xx or 4xx response, the effect is `none`,
 * because the BMC refused it. After a 5xx response the effect is `unknown`, because the BMC may have failed halfway.
 */
export function accepted(reply: Reply, about: About): Reply {
  const { status } = reply;
  if (status >= 200 && status < 300) return reply;
  const keys = notesOf(reply.body).map((note) => note.key);
  // Supermicro's OemLicenseNotPassed, iLO's LicenseKeyRequired, and Dell's LIC501.
  const isUnlicensed = keys.some((key) => /licen[cs]e|^LIC\d+$/i.test(key));
  const effect = about.changes && status >= 500 ? "unknown" : "none";
  const fail = (code: DeviceErrorCode, message: string, hint?: string): never => {
    // A conflict is about the machine's present state, such as a power-off that has not settled.
    const retry = {
      isTemporary: status === 409,
      retryAfterMs: 1000 * Number(/^\d+$/.exec(reply.header("retry-after")?.trim() ?? "") ?? 0),
    };
    const error = new DeviceError(code, { ...about, effect }, message, {
      cause: new Error(reply.summary),
      ...retry,
      ...(hint ? { hint } : {}),
    });
    statuses.set(error, status);
    if (isUnlicensed) unlicensed.add(error);
    throw error;
  };
  if (status >= 300 && status < 400) {
    const what = about.changes ? "Lightsout does not follow redirects for requests that change the machine" : "too many redirects";
    return fail(
      "LO_BMC_REFUSED",
      `the BMC answered ${status}, a redirect to ${reply.header("location") ?? "no address"}: ${what}`,
      "Update the BMC's firmware",
    );
  }
  if (keys.includes("PasswordChangeRequired")) {
    return fail("LO_BMC_AUTH", `the BMC answered ${reply.summary}`, "Change the factory password in the BMC's web interface");
  }
  if (isPassing(reply)) return fail("LO_BMC_BUSY", `the BMC is busy: ${reply.summary}`, "Try again later");
  if (isUnauthorized(reply))
    return fail("LO_BMC_AUTH", "the BMC did not accept the login", "Check the user and password of this machine's BMC");
  if (isUnlicensed) return fail("LO_BMC_REFUSED", `the BMC answered ${reply.summary}`, licenceHint);
  const hint = status === 403 ? "Give this BMC user the Operator role. On a PiKVM, this error can also mean a wrong password" : undefined;
  return fail("LO_BMC_REFUSED", `the BMC answered ${reply.summary}`, hint);
}

/** The body as an object. Throws `LO_BMC_PROTOCOL` (effect none) if it is anything else. */
export function objectOf(reply: Reply, about: Omit<About, "changes">): Readonly<Record<string, unknown>> {
  const body = at(reply, "body");
  if (isObject(body)) return body;
  throw new DeviceError("LO_BMC_PROTOCOL", { ...about, effect: "none" }, `the BMC answered ${reply.status} without a JSON object`, {
    hint: "Check that the Redfish service of the BMC answers at this address",
  });
}

/** The longest wait for one `Retry-After`, in milliseconds. */
const longestWaitMs = 30_000;
/** How often one request is sent again after `Retry-After`. */
export const maxWaits = 3;

/** Milliseconds to wait before the next request, at most 30 s; `undefined` without a valid `Retry-After`. */
export function retryAfter(reply: Reply, clock: Clock): number | undefined {
  const header = reply.header("retry-after")?.trim();
  if (!header) return undefined;
  const ms = /^\d+$/.test(header) ? Number(header) * 1000 : Date.parse(header) - clock.now();
  return Number.isFinite(ms) ? Math.min(Math.max(0, ms), longestWaitMs) : undefined;
}

/** Waits as long as a busy BMC has asked for. Returns false at once if the response asks for no wait. */
export async function waitIfAsked(reply: Reply, clock: Clock, about: Omit<About, "changes">, signal?: AbortSignal): Promise<boolean> {
  const ms = isPassing(reply) ? retryAfter(reply, clock) : undefined;
  if (ms === undefined) return false;
  await clock.sleep(ms, signal).catch((cause: unknown) => {
    throw new DeviceError("LO_BMC_TIMEOUT", { ...about, effect: "none" }, "timed out while the BMC was busy", { cause });
  });
  return true;
}
