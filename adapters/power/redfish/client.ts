import { type Clock, DeviceError, isSameJson } from "#events";
import { type Fields, pathWithin } from "../fields.ts";
import type { Governor } from "../governor.ts";
import { brokeOff, type Upload } from "../http.ts";
import type { Auth } from "./auth.ts";
import type { Http } from "./http.ts";
import { accepted, isPartialResource, isUnauthorized, maxWaits, objectOf, type Reply, waitIfAsked } from "./reply.ts";

/** A request that changes something. `gate` is the permit's gate, awaited immediately before the request is sent. */
interface Change {
  readonly method: "POST" | "PATCH" | "DELETE";
  readonly path: string;
  readonly body?: Fields;
  readonly upload?: Upload;
  readonly headers?: Readonly<Record<string, string>>;
  readonly gate?: (() => Promise<void>) | undefined;
  readonly signal?: AbortSignal | undefined;
}

const systemPath = /\/Systems(\/[^/]*)?$/;

type Proof = string | (() => string | undefined);

/** Logged-in requests to one BMC, one at a time. */
export interface Client {
  readonly machine: string;
  /**
   * Reads a resource as JSON. Retries once after a broken connection and once after an expired session, and waits if the BMC sends
   * `Retry-After`.
   */
  get(path: string, signal?: AbortSignal, maxBytes?: number): Promise<{ body: Fields; reply: Reply }>;
  /** Like `get`, but returns the response whatever its status and body. */
  poll(path: string, signal?: AbortSignal): Promise<Reply>;
  /** Sends exactly one request and returns the response, whatever its status. Never retries, follows a redirect or logs in again. */
  change(change: Change): Promise<Reply>;
  /**
   * The same client, for resources that a BMC may deny with 401 instead of 403. The login counts as refused only if the resource `proof` is
   * denied too. Otherwise a read that nothing depends on could stop all acts.
   *
   * @param proof its path, or a function that returns the path once it is known
   */
  withProof(proof: Proof): Client;
  close(): Promise<void>;
}

/** Combines a connection, the shared session and the BMC's governor. */
export function createClient(
  options: { machine: string; http: Http; auth: Auth; governor: Governor; clock: Clock },
  proof?: Proof,
): Client {
  const { machine, http, auth, governor, clock } = options;

  const poll = async (path: string, signal?: AbortSignal, maxBytes?: number): Promise<Reply> => {
    const operation = `GET ${path}`;
    let where = path;
    const left = { login: 1, reset: 1, redirects: 3, waits: maxWaits };
    for (;;) {
      let headers = await auth.headers(http, signal);
      let reply: Reply;
      try {
        reply = await governor.turn(
          operation,
          () => {
            headers = auth.refresh(headers);
            return http.exchange({ method: "GET", path: where, headers, signal, maxBytes });
          },
          signal,
        );
      } catch (error) {
        if (!brokeOff(error) || left.reset === 0) throw error;
        left.reset -= 1;
        continue;
      }
      const target = redirect(reply, http.origin, machine, operation);
      const proofAt = typeof proof === "function" ? proof() : proof;
      if (isUnauthorized(reply) && proofAt !== undefined) {
        await createClient(options).get(proofAt, signal);
        // The proof has logged in again if the session had ended.
        if (left.login === 0 || isSameJson(headers, await auth.headers(http, signal))) return { ...reply, status: 403 };
        left.login -= 1;
      } else if (isUnauthorized(reply) && auth.rejected(headers) && left.login > 0) left.login -= 1;
      else if (reply.status === 403 && systemPath.test(where) && left.login > 0 && auth.forbidden(headers)) left.login -= 1;
      else if (target !== undefined && left.redirects > 0) {
        left.redirects -= 1;
        where = target;
      } else if (left.waits > 0 && (await waitIfAsked(reply, clock, { target: machine, operation }, signal))) left.waits -= 1;
      else return reply;
    }
  };

  return {
    machine,
    async get(path, signal, maxBytes) {
      const about = { target: machine, operation: `GET ${path}` };
      const reply = await poll(path, signal, maxBytes);
      if (!isPartialResource(reply)) accepted(reply, { ...about, changes: false });
      return { body: objectOf(reply, about), reply };
    },
    poll,
    async change({ headers, ...request }) {
      const login = await auth.headers(http, request.signal);
      const operation = `${request.method} ${request.path}`;
      const send = (): Promise<Reply> => http.exchange({ ...request, headers: { ...login, ...headers }, changes: true });
      // An upload takes minutes. If it kept its turn, reads would time out and the BMC would seem dead.
      const inTurn = <Result>(work: () => Promise<Result>) => governor.turn(operation, work, request.signal);
      const reply = await (request.upload ? inTurn(async () => undefined).then(send) : inTurn(send));
      if (isUnauthorized(reply)) auth.rejected(login);
      return reply;
    },
    withProof: (path) => createClient(options, path),
    close: () => http.close(),
  };
}

/** Whether the BMC has answered, but not with the resource. */
export const isRefusal = (error: unknown): boolean =>
  error instanceof DeviceError && (error.code === "LO_BMC_REFUSED" || error.code === "LO_BMC_PROTOCOL");

/** Whether the BMC answers, but not with this resource. Many are busy for their drives and memory during POST. */
export const isAboutResource = (error: unknown): boolean =>
  isRefusal(error) || (error instanceof DeviceError && error.code === "LO_BMC_BUSY");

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
      hint: "Lightsout does not follow redirects to another host; use a BMC address that does not redirect",
    },
  );
}
