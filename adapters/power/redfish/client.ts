import { type Clock, DeviceError } from "#events";
import { type Fields, pathWithin } from "../fields.ts";
import type { Governor } from "../governor.ts";
import { brokeOff } from "../http.ts";
import type { Auth } from "./auth.ts";
import type { Http } from "./http.ts";
import { accepted, objectOf, type Reply } from "./reply.ts";

/** A request that changes something. `gate` is the permit's gate, awaited immediately before the request is sent. */
interface Change {
  readonly method: "POST" | "PATCH" | "DELETE";
  readonly path: string;
  readonly body?: Fields;
  readonly headers?: Readonly<Record<string, string>>;
  readonly gate?: (() => Promise<void>) | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** Logged-in requests to one BMC, one at a time. */
export interface Client {
  readonly machine: string;
  /**
   * Reads a resource as JSON. Retries once after a broken connection and once after an expired session, and waits if the BMC sends
   * `Retry-After`.
   */
  get(path: string, signal?: AbortSignal): Promise<{ body: Fields; reply: Reply }>;
  /** Like `get`, for task monitors: accepts any 2xx response with any body. */
  poll(path: string, signal?: AbortSignal): Promise<Reply>;
  /** Sends exactly one request and returns the response, whatever its status. Never retries, follows a redirect or logs in again. */
  change(change: Change): Promise<Reply>;
  close(): Promise<void>;
}

/** The longest wait for one `Retry-After`, in milliseconds, and the number of such waits per read. */
const longestWaitMs = 30_000;
const waits = 3;

/** Combines a connection, the shared session and the BMC's governor. */
export function createClient(options: { machine: string; http: Http; auth: Auth; governor: Governor; clock: Clock }): Client {
  const { machine, http, auth, governor, clock } = options;

  const poll = async (path: string, signal?: AbortSignal): Promise<Reply> => {
    const operation = `GET ${path}`;
    let where = path;
    const left = { login: 1, reset: 1, redirects: 3, waits };
    for (;;) {
      const headers = await auth.headers(http, signal);
      let reply: Reply;
      try {
        reply = await governor.turn(operation, () => http.exchange({ method: "GET", path: where, headers, signal }));
      } catch (error) {
        if (!brokeOff(error) || left.reset === 0) throw error;
        left.reset -= 1;
        continue;
      }
      const target = redirect(reply, http.origin, machine, operation);
      const wait = [429, 503].includes(reply.status) ? retryAfter(reply, clock) : undefined;
      if (reply.status === 401 && auth.rejected(headers) && left.login > 0) left.login -= 1;
      else if (target !== undefined && left.redirects > 0) {
        left.redirects -= 1;
        where = target;
      } else if (wait !== undefined && left.waits > 0) {
        left.waits -= 1;
        await pause(wait, operation, signal);
      } else return accepted(reply, { target: machine, operation, changes: false });
    }
  };

  const pause = async (ms: number, operation: string, signal?: AbortSignal) => {
    try {
      await clock.sleep(ms, signal);
    } catch (cause) {
      throw new DeviceError("LO_BMC_TIMEOUT", { target: machine, operation, effect: "none" }, "the BMC was busy until the time ran out", {
        cause,
      });
    }
  };

  return {
    machine,
    async get(path, signal) {
      const reply = await poll(path, signal);
      return { body: objectOf(reply, { target: machine, operation: `GET ${path}` }), reply };
    },
    poll,
    async change({ headers, ...request }) {
      const login = await auth.headers(http, request.signal);
      const reply = await governor.turn(`${request.method} ${request.path}`, () =>
        http.exchange({ ...request, headers: { ...login, ...headers }, changes: true }),
      );
      if (reply.status === 401) auth.rejected(login);
      return reply;
    },
    close: () => http.close(),
  };
}

/**
 * Reads a resource that may be missing although it is linked. Returns an empty object if the BMC refuses the request or sends no valid
 * response. Network errors are still thrown.
 */
export async function optional(client: Client, path: string, signal?: AbortSignal): Promise<Fields> {
  try {
    return (await client.get(path, signal)).body;
  } catch (error) {
    if (error instanceof DeviceError && (error.code === "LO_BMC_REFUSED" || error.code === "LO_BMC_PROTOCOL")) return {};
    throw error;
  }
}

/** The path that a read is redirected to. Throws if the target is another origin, because credentials must not be sent there. */
function redirect(reply: Reply, origin: string, machine: string, operation: string): string | undefined {
  if (![301, 302, 307, 308].includes(reply.status)) return undefined;
  const target = reply.header("location") ?? "";
  const here = pathWithin(origin, target);
  if (here !== undefined) return here;
  throw new DeviceError(
    "LO_BMC_PROTOCOL",
    { target: machine, operation, effect: "none" },
    `the BMC redirects to ${target.slice(0, 200) || "no address"}`,
    {
      hint: "Lightsout follows no redirects to another host; set the BMC's address to one that does not redirect",
    },
  );
}

/** Milliseconds to wait before the next request, at most 30 s; `undefined` without a valid `Retry-After`. */
export function retryAfter(reply: Reply, clock: Clock): number | undefined {
  const header = reply.header("retry-after")?.trim();
  if (!header) return undefined;
  const ms = /^\d+$/.test(header) ? Number(header) * 1000 : Date.parse(header) - clock.now();
  return Number.isFinite(ms) ? Math.min(Math.max(0, ms), longestWaitMs) : undefined;
}
