import { type Dispatcher, request } from "undici";
import type { z } from "zod";
import { type Clock, harmless, jsonOf, LightsoutError, traced } from "#events";
import { createAgent } from "../http-client.ts";
import type { Secret } from "../values.ts";
import { isConfidential } from "./keys.ts";

interface ClientOptions {
  /** The service's name in errors. */
  readonly name: string;
  /** Its key in `lightsout.yaml`, for hints. */
  readonly key: string;
  readonly clock: Clock;
  /** Texts that no error may contain, even if the server repeats them. */
  readonly secrets: readonly (string | undefined)[];
  readonly ca?: Secret | undefined;
  /** Reads from the body of a 429 how many seconds to wait. */
  readonly retryAfter?: z.ZodType<number>;
}

interface Call {
  readonly url: string;
  /** @default POST */
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string | undefined>>;
  /** An object is sent as JSON. */
  readonly body?: object | string | undefined;
  /** Calls with the same text share a rate limit. @default the URL */
  readonly limit?: string;
  readonly timeoutMs?: number | undefined;
}

/** A server's answer. `json` is `undefined` if the text is not JSON. */
export interface Answer {
  readonly status: number;
  readonly text: string;
  readonly json: unknown;
}

/** The client of a service's HTTP API. No error contains a URL or one of the secrets, and no redirect is followed. */
export interface Client {
  /** Waits out a short 429 and tries again. During a long one, it returns that answer again without asking. */
  call(call: Call, signal: AbortSignal): Promise<Answer>;
  /** Sends one request, and leaves the body to the caller. */
  open(call: Call, signal: AbortSignal): Promise<Dispatcher.ResponseData>;
  /** The error for an unwanted answer. */
  refused(answer: Pick<Answer, "status" | "text">, hint?: string): LightsoutError;
  /** Reads the body of a successful answer, and throws for any other. */
  read<Body>(answer: Answer, body: z.ZodType<Body>, hint?: string): Body;
}

const longestWaitMs = 10_000;
const maxTries = 3;

/** A failure of a chat service. */
export const chatError = (message: string, hint: string): LightsoutError => new LightsoutError("LO_CHAT", message, { hint });

/** Names a failure of the network by its code alone, because its text may contain the address. */
export function unreachable(name: string, error: unknown): LightsoutError {
  if (error instanceof LightsoutError) return error;
  const code = error instanceof Error && "code" in error && typeof error.code === "string" ? error.code : "no answer";
  const hint = /CERT|SIGNATURE/.test(code)
    ? "Check its certificate. For a private certificate authority, set ca"
    : "Check its address, and this host's DNS and firewall";
  return chatError(`${name} cannot be reached (${code})`, hint);
}

/** Creates the client of a service's API. */
export function createClient(options: ClientOptions): Client {
  const { ca, key, name } = options;
  const dispatcher = createAgent({ maxResponseSize: 16 * 2 ** 20, ...(ca && { connect: { ca: ca.reveal() } }) });
  const fail = (error: unknown) => Promise.reject(unreachable(name, error));

  const open: Client["open"] = async ({ body, headers, method = "POST", url }, signal) => {
    if (headers?.authorization && !isConfidential(new URL(url))) throw chatError(`A token for ${name} needs https`, `Correct ${key}`);
    const all = { "user-agent": "lightsout", ...(body && { "content-type": "application/json; charset=utf-8" }), ...headers };
    const text = typeof body === "object" ? JSON.stringify(body) : body;
    const sent = request(url, { method, headers: all, body: text ?? null, dispatcher, signal });
    return traced(`${name} ${method}`, sent, ({ statusCode }) => statusCode).catch(fail);
  };
  const once = async (call: Call, signal: AbortSignal) => {
    const response = await open(call, AbortSignal.any([signal, AbortSignal.timeout(call.timeoutMs ?? 15_000)]));
    const text = await response.body.text();
    return { status: response.statusCode, text, json: jsonOf(text), retryAfter: Number(response.headers["retry-after"]) };
  };
  const refused: Client["refused"] = ({ status, text }, hint) => {
    const redacted = options.secrets.reduce<string>((left, secret) => (secret ? left.replaceAll(secret, "‹secret›") : left), text);
    const usual =
      status === 429 ? "The service is rate-limiting requests" : status >= 500 ? "The service has an internal error" : `Check ${key}`;
    // The error page of a proxy may repeat the URL in any encoding.
    const quoted = jsonOf(text) === undefined ? "" : `: ${harmless(redacted.trim().slice(0, 200))}`;
    return chatError(`${name} answered HTTP ${status}${quoted}`, hint ?? usual);
  };
  const limited = withinLimits(options, once);
  return {
    open,
    refused,
    call: (call, signal) => limited(call, signal).catch(fail),
    read(answer, body, hint) {
      if (answer.status >= 300) throw refused(answer, hint);
      const read = body.safeParse(answer.json);
      if (read.success) return read.data;
      throw chatError(`The response is not from ${name}`, `Check the URL in ${key}, and whether a proxy asks for a login`);
    },
  };
}

function withinLimits(
  { clock, retryAfter }: ClientOptions,
  once: (call: Call, signal: AbortSignal) => Promise<Answer & { readonly retryAfter: number }>,
): Client["call"] {
  const reached = new Map<string, { readonly until: number; readonly answer: Answer }>();
  return async (call, signal) => {
    const { limit = call.url } = call;
    for (const [other, { until }] of reached) if (until <= clock.mono()) reached.delete(other);
    for (let tries = 0; ; tries += 1) {
      const last = reached.get(limit);
      if (last && (tries >= maxTries || last.until - clock.mono() > longestWaitMs)) return last.answer;
      if (last) await clock.sleep(last.until - clock.mono(), signal);
      const answer = await once(call, signal);
      if (answer.status !== 429) return answer;
      const seconds = retryAfter?.safeParse(answer.json).data ?? (answer.retryAfter || 5);
      reached.set(limit, { until: clock.mono() + Math.min(seconds, 3600) * 1000, answer });
    }
  };
}
