import { request as send } from "undici";
import { type Clock, DeviceError, humanDuration, jsonOf, raceAbort, readAll, TooLongError, traced } from "#events";
import { gatedBody } from "../../gated-body.ts";
import type { Authenticated } from "./credentials.ts";
import { type ApiCall, protocolError, refusedError, transportError } from "./failures.ts";
import { field, text as textOf } from "./json.ts";
import type { KubeconfigSource } from "./kubeconfig.ts";
import { createLogins, type Login } from "./login.ts";
import { createThrottle } from "./throttle.ts";

/** Objects requested per page, as kubectl does. */
const pageSize = 500;
/** Maximum number of objects read from one collection. Kubernetes itself is designed for 150,000 pods. */
const maxObjects = 200_000;
/** Maximum number of pages read from one collection, in case the server sends pages that are not full. */
const maxPages = 2000;
/** Largest response read, in bytes. 500 Nodes have about ten million. Parsing blocks this process. */
const maxBytes = 32 * 1024 * 1024;

/** A write may take this many times as long as a read: 35 s by default, because the API waits up to 30 s for an admission webhook. */
const writeFactor = 3.5;

/** For large collections. */
export interface ListOptions {
  /** Replaces each object as soon as its page is read, so that the whole collection is never in memory. */
  readonly convert?: (object: unknown) => unknown;
  /** Ends the list after the first page with such an object. */
  readonly until?: (object: unknown) => boolean;
  readonly pageSize?: number;
  /** For all pages together. */
  readonly timeoutMs?: number;
}

/** The Kubernetes API behind a kubeconfig. A write is sent again only after a 429, which says that it was not processed. Every failure is a `DeviceError` with its effect. */
export interface KubeClient {
  /** Sends one request and returns the parsed JSON body. */
  call(call: ApiCall): Promise<unknown>;
  /**
   * Reads all objects of a collection, page by page, and its version. Throws `LO_CLUSTER_PROTOCOL` for a response that is not a list, and
   * for a list that does not end.
   */
  list(
    call: Pick<ApiCall, "path" | "target" | "operation" | "signal"> & ListOptions,
  ): Promise<{ items: readonly unknown[]; version: string | undefined }>;
  /** The API server's clock, milliseconds since the epoch; `undefined` if the response has no date. */
  now(signal?: AbortSignal): Promise<number | undefined>;
  /**
   * Opens a watch, which is a stream of lines. Resolves when the server has accepted it. The stream ends or throws when the connection
   * does.
   */
  stream(path: string, signal: AbortSignal): Promise<AsyncIterable<Buffer>>;
  close(): Promise<void>;
}

/**
 * Authenticates as the kubeconfig says (client certificates, tokens, exec plugins).
 *
 * @param timeoutMs for one read with its response; default 10 s. A list with all its pages may take six times as long
 */
export function createKubeClient(options: { kubeconfig: KubeconfigSource; clock: Clock; timeoutMs?: number }): KubeClient {
  const { clock, timeoutMs: requestMs = 10_000 } = options;
  const logins = createLogins(options.kubeconfig);
  const throttle = createThrottle(clock);

  const withTimeout = async <T>(
    signal: AbortSignal | undefined,
    work: (signal: AbortSignal) => Promise<T>,
    timeoutMs = requestMs,
  ): Promise<T> => {
    // The time that a person needs to log in does not count.
    if (options.kubeconfig.hasTerminal) await raceAbort(logins.now().credentials.now(), signal ?? new AbortController().signal);
    const over = new AbortController();
    const done = new AbortController();
    const timer = clock.sleep(timeoutMs, done.signal).then(
      () => over.abort(new Error(`no answer within ${humanDuration(timeoutMs)}`)),
      () => undefined,
    );
    const bound = signal ? AbortSignal.any([signal, over.signal]) : over.signal;
    try {
      return await work(bound);
    } catch (error) {
      // The error of an aborted request does not say why it was aborted. The signal's reason does.
      throw bound.aborted && !(error instanceof DeviceError) ? bound.reason : error;
    } finally {
      done.abort("done");
      await timer;
    }
  };

  const logIn = async (call: ApiCall, signal: AbortSignal): Promise<Login & Authenticated> => {
    const login = logins.now();
    const authenticated = await raceAbort(login.credentials.now(), signal).catch((error: unknown) => {
      // The API has not been asked yet, so it is not the one that is silent.
      const waiting = signal.aborted && login.credentials.unanswered();
      throw waiting ? transportError(call, waiting, false) : error;
    });
    return { ...login, ...authenticated };
  };

  const exchange = (call: ApiCall) => throttle(call, () => exchangeOnce(call));
  const exchangeOnce = async (call: ApiCall): Promise<{ body: unknown; date: unknown }> => {
    const payload = Buffer.from(JSON.stringify(call.body ?? {}));
    const gated = gatedBody(payload, call.gate);
    const write = call.method !== "GET";
    const request = async (signal: AbortSignal): Promise<{ body: unknown; date: unknown }> => {
      const { credentials, dispatcher, headers, server } = await logIn(call, signal);
      // JSON is valid YAML, and not every version of Kubernetes accepts another media type for server-side apply.
      const patch = call.patch === "apply" ? "application/apply-patch+yaml" : "application/merge-patch+json";
      const type = call.method === "PATCH" ? patch : "application/json";
      const sent = send(server + call.path, {
        method: call.method,
        headers: {
          ...headers,
          accept: "application/json",
          ...(write ? { "content-type": type, "content-length": String(payload.length) } : {}),
        },
        ...(write ? { body: gated.stream() } : {}),
        signal,
        dispatcher,
      });
      const answer = await traced(`kubernetes ${call.method} ${call.path}`, sent, ({ statusCode }) => statusCode);
      if (answer.statusCode === 401) credentials.refused();
      const text = (await readAll(maxBytes, answer.body)).toString("utf8");
      const body = jsonOf(text);
      if (answer.statusCode >= 300) throw refusedError(call, answer.statusCode, body, text, retryAfter(answer.headers, clock));
      if (body === undefined) throw protocolError(call, text);
      for (const warning of [answer.headers.warning ?? []].flat()) call.onWarning?.(warning);
      return { body, date: answer.headers.date };
    };
    try {
      return await withTimeout(call.signal, request, write ? writeFactor * requestMs : requestMs);
    } catch (error) {
      gated.throwIfRefused();
      throw transportError(call, error, write && gated.wasSent());
    }
  };

  const list: KubeClient["list"] = async (call) => {
    const wrong = (what: string) =>
      new DeviceError("LO_CLUSTER_PROTOCOL", { target: call.target, operation: call.operation, effect: "none" }, `${call.path}: ${what}`, {
        hint: "Check that the server in the kubeconfig is a Kubernetes API, and that no proxy intercepts the request",
      });
    const found: unknown[] = [];
    let next: string | undefined;
    let version: string | undefined;
    let size = call.pageSize ?? pageSize;
    /**
     * Reads one page. If the response is too large, asks for smaller pages: anybody who can create pods can make them large, and that must
     * not make the list fail.
     */
    const read = async (): Promise<unknown> => {
      const page = new URLSearchParams({ limit: String(size), ...(next !== undefined && { continue: next }) });
      try {
        return (await exchange({ ...call, method: "GET", path: `${call.path}${call.path.includes("?") ? "&" : "?"}${page}` })).body;
      } catch (error) {
        if (size === 1 || !(error instanceof Error && error.cause instanceof TooLongError)) throw error;
        size = Math.ceil(size / 10);
        return await read();
      }
    };
    for (let pages = 1; ; pages += 1) {
      const body = await read();
      const listed = field(body, "items");
      if (!Array.isArray(listed)) throw wrong("the response has no items");
      for (const object of listed) found.push(call.convert ? call.convert(object) : object);
      version = textOf(field(body, "metadata", "resourceVersion"));
      next = textOf(field(body, "metadata", "continue"));
      if (!next || (call.until && listed.some(call.until))) return { items: found, version };
      if (found.length > maxObjects || pages === maxPages)
        throw wrong(
          `the list has more than ${found.length} objects on ${pages} pages, and Lightsout reads at most ${maxObjects} on ${maxPages}`,
        );
    }
  };

  return {
    call: async (call) => (await exchange(call)).body,
    list: (call) => withTimeout(call.signal, (signal) => list({ ...call, signal }), call.timeoutMs ?? 6 * requestMs),
    async now(signal) {
      const { date } = await exchange({ method: "GET", path: "/version", target: "the API server", operation: "read its clock", signal });
      const at = Date.parse(String(date));
      return Number.isFinite(at) ? at : undefined;
    },
    async stream(path, signal) {
      const call: ApiCall = { method: "GET", path, target: path.split("?")[0] ?? path, operation: "watch" };
      const opened = new AbortController();
      try {
        const { body, headers, statusCode } = await withTimeout(AbortSignal.any([signal, opened.signal]), async (opening) => {
          const { credentials, dispatcher, headers, server } = await logIn(call, opening);
          const accepted = send(server + path, {
            headers: { ...headers, accept: "application/json" },
            signal: AbortSignal.any([signal, opened.signal]),
            bodyTimeout: 0,
            dispatcher,
          });
          const answer = await raceAbort(accepted, opening);
          if (answer.statusCode === 401) credentials.refused();
          return answer;
        });
        if (statusCode !== 200) {
          const text = await withTimeout(signal, (reading) => raceAbort(readAll(maxBytes, body), reading)).then(String);
          throw refusedError(call, statusCode, jsonOf(text), text, retryAfter(headers, clock));
        }
        return body;
      } catch (error) {
        opened.abort();
        throw transportError(call, error, false);
      }
    },
    close: () => logins.close(),
  };
}

/** A wrong header must not make Lightsout blind for longer than this. */
const longestPauseMs = 5 * 60_000;

/** The API gives seconds. A proxy in front of it may give a date. */
function retryAfter(headers: Record<string, string | string[] | undefined>, clock: Clock): number | undefined {
  const given = String(headers["retry-after"]);
  const ms = Number.isNaN(Number(given)) ? Date.parse(given) - clock.now() : Number(given) * 1000;
  return ms > 0 ? Math.min(Math.max(ms, 1000), longestPauseMs) : undefined;
}
