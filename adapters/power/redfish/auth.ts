import { type Clock, DeviceError, raceAbort } from "#events";
import { link, pathOf, pathWithin } from "../fields.ts";
import type { Governor } from "../governor.ts";
import { brokeOff } from "../http.ts";
import type { Password } from "../password.ts";
import type { Http, JsonExchange } from "./http.ts";
import { accepted, hasNoFreeSession, isPassing, maxWaits, notesOf, type Reply, waitIfAsked } from "./reply.ts";

/** `auto` logs in with a session, and falls back to Basic if the BMC has no sessions or no free one. */
export type RedfishAuth = "auto" | "session" | "basic";

/** Timeout of a logout, so that a BMC cannot delay a stopping worker for longer. */
const logoutMs = 10_000;

type Headers = Readonly<Record<string, string>>;

interface RunningLogin {
  readonly done: Promise<void>;
  /** The signal of the request that has started the login. */
  readonly signal: AbortSignal | undefined;
}

/** The login to one BMC: at most one session, shared by all connections. */
export interface Auth {
  /** Returns the authentication headers for the next request, and logs in first if needed. One rejected login locks the governor. */
  headers(http: Http, signal?: AbortSignal): Promise<Headers>;
  /** The same headers with the current password, for a request that has waited for its turn. */
  refresh(headers: Headers): Headers;
  /** Call this after a 403 for a system, which is how a PiKVM rejects a password. Returns true if there is a new password to try. */
  forbidden(used: Headers): boolean;
  /**
   * Call this after a 401 response to a request with the headers `used`. Returns true if a read can be retried: the session had ended,
   * or there is a new password.
   */
  rejected(used: Headers): boolean;
  /** Ends the session on the BMC. */
  close(http: Http): Promise<void>;
}

/** @param mode default `auto` */
export function createAuth(options: {
  machine: string;
  user: string;
  password: Password;
  mode?: RedfishAuth;
  governor: Governor;
  clock: Clock;
}): Auth {
  const { machine, user, password, mode = "auto", governor, clock } = options;
  const basic = (): Headers => ({ authorization: `Basic ${Buffer.from(`${user}:${password.current()}`, "utf8").toString("base64")}` });
  let session: { token: string; location: string | undefined } | undefined;
  let hadSession = false;
  let useBasic = mode === "basic";
  /** Basic stands in while no session is free. Many BMCs have it turned off, so its refusal then says nothing about the password. */
  let standIn: "untried" | "in-use" | "refused" = "untried";
  let pending: RunningLogin | undefined;
  /** The service root that a cancelled login has read. The next login continues from there. */
  let keptRoot: Reply | undefined;

  // A login changes nothing on the machine, so it is retried after a broken connection and after `Retry-After`, like a read.
  const send = async (http: Http, request: JsonExchange): Promise<Reply> => {
    const once = () => governor.turn("login", () => http.exchange(request), request.signal);
    for (let waits = 0; ; waits += 1) {
      const reply = await once().catch((error: unknown) => {
        if (brokeOff(error)) return once();
        throw error;
      });
      if (waits === maxWaits || !(await waitIfAsked(reply, clock, { target: machine, operation: "login" }, request.signal))) return reply;
    }
  };

  const login = async (http: Http, signal?: AbortSignal): Promise<void> => {
    const root = keptRoot ?? (await send(http, { method: "GET", path: "/redfish/v1/", signal }));
    if (root.status < 300) keptRoot = root;
    // DSP0266 13.3.4.1: the link is readable without a login. Older services only name the SessionService.
    const service = link(root.body, "SessionService");
    const path = link(root.body, "Links", "Sessions") ?? (service ? `${service.replace(/\/$/, "")}/Sessions` : undefined);
    if (path === undefined && mode === "auto" && !hadSession && root.status < 300) {
      useBasic = true;
      return;
    }
    const reply = await post(http, path ?? "/redfish/v1/SessionService/Sessions", signal);
    const token = reply.header("x-auth-token");
    if (reply.status < 300 && token !== undefined) {
      // Cisco names the session only in the body.
      session = { token, location: pathOf(reply.header("location")) ?? link(reply.body) };
      hadSession = true;
      password.accepted();
      return;
    }
    if (refusesCredentials(reply)) {
      if (governor.rejected()) return login(http, signal);
      throw refused(reply);
    }
    if (mode === "auto" && !hadSession && standIn === "untried") {
      if (hasNoFreeSession(reply)) standIn = "in-use";
      // Without a SessionService the answer is 404 or 405 (sushy-tools). After a 400 without a reason, Basic shows whether the password is wrong.
      useBasic = standIn === "in-use" || ([400, 404, 405].includes(reply.status) && !isPassing(reply));
      if (useBasic) return;
    }
    accepted(reply, { target: machine, operation: "login", changes: false });
    throw new DeviceError(
      "LO_BMC_PROTOCOL",
      { target: machine, operation: "login", effect: "none" },
      "accepted, but without X-Auth-Token",
      {
        hint: "Set auth to basic for this machine",
      },
    );
  };

  // iLO 5 before 1.40 answers 308 to paths without a trailing slash, so a login follows redirects on the same BMC.
  const post = async (http: Http, path: string, signal?: AbortSignal): Promise<Reply> => {
    const body = { UserName: user, Password: password.current() };
    const reply = await send(http, { method: "POST", path, body, signal });
    const target = [307, 308].includes(reply.status) ? pathWithin(http.origin, reply.header("location")) : undefined;
    return target === undefined ? reply : send(http, { method: "POST", path: target, body, signal });
  };

  const startLogin = (http: Http, signal?: AbortSignal): Promise<void> => {
    const done = login(http, signal).finally(() => {
      pending = undefined;
      if (!signal?.aborted) keptRoot = undefined;
    });
    pending = { done, signal };
    return done;
  };

  /** Waits for the login of another request, which has its own deadline. Resolves without a session if that request is cancelled. */
  const join = (other: RunningLogin, signal?: AbortSignal): Promise<void> =>
    (signal ? raceAbort(other.done, signal) : other.done).catch((error: unknown) => {
      if (other.signal?.aborted && !signal?.aborted) return;
      if (error !== signal?.reason) throw error;
      throw new DeviceError("LO_BMC_TIMEOUT", { target: machine, operation: "login", effect: "none" }, "no answer in time", {
        cause: error,
      });
    });

  const refused = (reply: Reply): DeviceError => {
    const change = notesOf(reply.body).some((note) => note.key === "PasswordChangeRequired");
    return new DeviceError(
      "LO_BMC_AUTH",
      { target: machine, operation: "login", effect: "none" },
      `the BMC rejected the login: ${reply.status}`,
      {
        hint: change ? "Change the factory password in the BMC's web interface" : "Check the user and password of this machine's BMC",
      },
    );
  };

  return {
    async headers(http, signal) {
      while (!useBasic && !session) await (pending ? join(pending, signal) : startLogin(http, signal));
      return session ? { "x-auth-token": session.token } : basic();
    },
    refresh: (headers) => (headers.authorization === undefined ? headers : basic()),
    forbidden: (used) => used.authorization !== undefined && password.renew(),
    rejected(used) {
      if (used.authorization !== undefined && standIn !== "untried") {
        standIn = "refused";
        useBasic = false;
        return true;
      }
      if (used.authorization !== undefined) return used.authorization !== basic().authorization || governor.rejected();
      if (session?.token === used["x-auth-token"]) session = undefined;
      return true;
    },
    async close(http) {
      const old = session;
      session = undefined;
      if (!old?.location) return;
      const { location: path, token } = old;
      const signal = AbortSignal.timeout(logoutMs);
      await governor
        .turn("logout", () => http.exchange({ method: "DELETE", path, headers: { "x-auth-token": token }, signal }), signal)
        // If the logout fails, the BMC ends the session after its idle timeout.
        .catch(() => undefined);
    },
  };
}

/** iLO refuses a wrong password with 400, and says so. Every other 400 is about something else. */
function refusesCredentials(reply: Reply): boolean {
  if (isPassing(reply)) return false;
  const saysSo = notesOf(reply.body).some(({ key }) =>
    /Unauthorized|Credential|NoValidSession|AccessDenied|PasswordChangeRequired/.test(key),
  );
  return reply.status === 401 || reply.status === 403 || (reply.status === 400 && saysSo);
}
