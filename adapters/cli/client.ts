import { Failure } from "./failure.ts";

/** The HTTP API as commands use it. Every failure is a `Failure` that says what to do next. */
export interface Client {
  readonly url: string;
  get<Answer>(path: string): Promise<Answer>;
  post<Answer>(path: string, body?: unknown): Promise<Answer>;
  remove<Answer>(path: string, body?: unknown): Promise<Answer>;
  /** The body of a response in parts, however long it takes. */
  download(path: string): AsyncIterable<Uint8Array>;
  /** The server-sent events after `lastId`. They end when the server ends the stream or the connection breaks. With `post`, a POST asks for them, and its signal ends them. */
  events(path: string, lastId: string, post?: { readonly body: unknown; readonly signal: AbortSignal }): AsyncIterable<ServerEvent>;
}

interface RequestParts {
  readonly body?: unknown;
  readonly headers?: Record<string, string>;
  readonly signal?: AbortSignal;
}

const timeoutMs = 40_000;
/** The server gives a plan more time, because it reads devices. */
const planTimeoutMs = 220_000;

/** Encodes one segment of a path. */
export const segment = (text: string): string => encodeURIComponent(text.toWellFormed());

/**
 * @param options.token the token, which is never printed
 * @param options.fingerprint the fingerprint of the server's key, if the server is trusted by that and not by a certificate authority
 * @param options.waitForStart called after a refused connection, to which nothing was sent; returns whether to try again
 */
export function createClient(options: {
  url: string;
  token?: string | undefined;
  fingerprint?: string | undefined;
  fetch?: typeof fetch;
  waitForStart?: (() => Promise<boolean>) | undefined;
}): Client {
  const base = checkUrl(options.url);
  const auth = options.token === undefined ? {} : { authorization: `Bearer ${checkToken(options.token)}` };

  // Few servers are trusted by their key, so the code for it is loaded only when it is needed.
  let pinned: Promise<typeof fetch> | undefined;
  const fetchToUse = (): Promise<typeof fetch> | typeof fetch => {
    const { fingerprint } = options;
    if (fingerprint === undefined) return options.fetch ?? fetch;
    pinned ??= import("#adapters/http/pinned.ts").then(({ createPinnedFetch }) => createPinnedFetch(fingerprint));
    return pinned;
  };
  const send = async (method: string, path: string, init: RequestParts): Promise<Response> => {
    const content = init.body === undefined ? {} : { "content-type": "application/json" };
    try {
      const request = await fetchToUse();
      const reply = await request(base + path, {
        method,
        headers: { ...auth, ...content, ...init.headers },
        redirect: "manual",
        ...(init.body === undefined ? {} : { body: JSON.stringify(init.body) }),
        ...(init.signal ? { signal: init.signal } : {}),
      });
      if (!reply.ok) throw refusal(reply.status, await reply.text(), base);
      return reply;
    } catch (error) {
      if (causeOf(error)?.code === "ECONNREFUSED" && (await options.waitForStart?.())) return send(method, path, init);
      throw error instanceof Failure ? error : unreachable(base, error, method);
    }
  };
  const call = async (method: string, path: string, body?: unknown) => {
    const signal = AbortSignal.timeout(/[?&]plan=true\b/.test(path) ? planTimeoutMs : timeoutMs);
    const reply = await send(method, path, { body, signal });
    const text = await reply.text().catch((error: unknown) => {
      throw unreachable(base, error, method);
    });
    return readAnswer(text, base) as never;
  };

  return {
    url: base,
    get: (path) => call("GET", path),
    post: (path, body) => call("POST", path, body),
    remove: (path, body) => call("DELETE", path, body),
    async *download(path) {
      const reply = await send("GET", path, {});
      try {
        if (reply.body) yield* reply.body;
      } catch (error) {
        throw unreachable(base, error, "GET");
      }
    },
    async *events(path, lastId, post) {
      const reply = await send(post ? "POST" : "GET", path, { ...post, headers: lastId === "" ? {} : { "last-event-id": lastId } });
      try {
        if (reply.body) yield* readEvents(reply.body);
      } catch {
        // The connection broke. The caller continues from the last id.
      }
    },
  };
}

/** The URL without its query, its fragment and trailing slashes. Throws for a URL that is not HTTP, or that has a user or a password. */
export function checkUrl(url: string): string {
  const parsed = URL.canParse(url) ? new URL(url) : undefined;
  if (parsed && /^https?:$/.test(parsed.protocol) && parsed.username + parsed.password === "")
    return parsed.origin + parsed.pathname.replace(/\/+$/, "");
  if (parsed?.username || parsed?.password) {
    throw new Failure("usage", "The URL must not contain a user or a password", { hint: "Use a token with `lightsout login` instead" });
  }
  throw new Failure("usage", `"${url}" is not an HTTP URL`, {
    hint: "Set --url or LIGHTSOUT_URL to a URL such as http://127.0.0.1:7480",
  });
}

function checkToken(token: string): string {
  if (/^[\x21-\x7e]+$/.test(token)) return token;
  throw new Failure("usage", "The token is empty or contains spaces or line breaks", {
    hint: "Copy the token exactly as `lightsout token` printed it",
  });
}

function readAnswer(text: string, base: string): unknown {
  try {
    const answer: unknown = JSON.parse(text);
    if (typeof answer === "object" && answer !== null) return answer;
  } catch {
    // Reported by the error below.
  }
  throw new Failure("failed", `The server at ${base} is not Lightsout`, { hint: "Check --url or LIGHTSOUT_URL" });
}

function refusal(status: number, text: string, base: string): Failure {
  let problem: { code?: unknown; detail?: unknown; hint?: unknown } = {};
  try {
    problem = (JSON.parse(text) as typeof problem | null) ?? {};
  } catch {
    // The response is not from Lightsout, but from a proxy or another program.
  }
  // A 403 also means an event that nobody may send, and another token does not help there.
  const token = status === 401 || (status === 403 && (problem.code === "LO_HTTP_FORBIDDEN" || typeof problem.code !== "string"));
  const exit = token ? "unauthorised" : "failed";
  if (typeof problem.code !== "string" || typeof problem.detail !== "string") {
    return new Failure(exit, `${base} returned ${status}, but the response is not from Lightsout`, {
      hint: "Check --url or LIGHTSOUT_URL",
    });
  }
  const hint = problem.code === "LO_HTTP_UNAUTHORIZED" ? "Run `lightsout login`, or set LIGHTSOUT_TOKEN" : problem.hint;
  return new Failure(exit, problem.detail, { code: problem.code, ...(typeof hint === "string" ? { hint } : {}) });
}

/** Errors after which the request cannot have arrived. The first match counts. */
const neverSent: readonly (readonly [RegExp, (base: string) => string, string])[] = [
  [
    /^ECONNREFUSED$/,
    (base) => `Cannot connect to Lightsout at ${base}`,
    "Start it with `lightsout serve`, or set its address with --url or LIGHTSOUT_URL. If it is a service, check `systemctl status lightsout`",
  ],
  [/^(ENOTFOUND|EAI_AGAIN)$/, (base) => `The host name in ${base} cannot be resolved`, "Check the name in --url or LIGHTSOUT_URL"],
  [
    /^connect E(HOST|NET)UNREACH$/,
    (base) => `There is no route to ${base}`,
    "Check the address in --url or LIGHTSOUT_URL, and the network",
  ],
  [
    /^(connect ETIMEDOUT|UND_ERR_CONNECT_TIMEOUT)$/,
    (base) => `The connection to ${base} timed out`,
    "Check the address in --url or LIGHTSOUT_URL",
  ],
  [
    /^bad port$/,
    (base) => `The port of ${base} cannot be used for HTTP: it is reserved for another protocol`,
    "Check the port in --url or LIGHTSOUT_URL; the default is 7480",
  ],
  [
    /^CERT_HAS_EXPIRED$/,
    (base) => `The certificate of ${base} has expired`,
    "Renew the certificate that http.tls specifies in the server's lightsout.yaml",
  ],
  [
    /CERT|SELF_SIGNED|UNABLE_TO_|ALTNAME/,
    (base) => `The certificate of ${base} is not trusted`,
    "Check its fingerprint with `lightsout login`, or add its CA to NODE_EXTRA_CA_CERTS",
  ],
  [
    /^ERR_SSL_(WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG)$/,
    (base) => `The server at ${base} does not speak TLS`,
    "Use http:// if the server has no TLS",
  ],
];

const causeOf = (error: unknown): NodeJS.ErrnoException | undefined =>
  error instanceof Error ? (error.cause as NodeJS.ErrnoException | undefined) : undefined;

/** Explains why there was no response, from the error that `fetch` threw. */
export function unreachable(base: string, error: unknown, method: string): Failure {
  const beneath = causeOf(error);
  if (beneath?.code === "LO_HTTP_PIN") {
    return new Failure("unreachable", `The key of ${base} has changed: ${beneath.message}. Nothing was sent`, {
      hint: "The server was reinstalled, or someone is intercepting the connection. Compare the key with the one that the server prints at startup, then run: lightsout login",
    });
  }
  const cause = beneath?.code ?? beneath?.message ?? (error instanceof Error ? error.name : "");
  // Some codes also occur on established connections, and then the request may have arrived.
  const connecting = beneath?.syscall === "connect" ? `connect ${cause}` : cause;
  const known = neverSent.find(([pattern]) => pattern.test(cause) || pattern.test(connecting));
  if (known) return new Failure("unreachable", `${known[1](base)} (${cause})`, { hint: known[2] });
  const late = cause === "TimeoutError" ? "did not answer in time" : `closed the connection (${cause})`;
  const again = base.startsWith("http:") ? "Try again; if the server uses TLS, use https://" : "Try again";
  const changed = method === "GET" ? again : "The request may have taken effect: check `lightsout runs` before you try again";
  return new Failure("unreachable", `Lightsout at ${base} ${late}`, { hint: changed });
}

/** One server-sent event. */
export interface ServerEvent {
  readonly id: string;
  readonly data: string;
}

/** Reads a `text/event-stream` (HTML Living Standard, 9.2). Comments are heartbeats and are skipped. */
async function* readEvents(body: AsyncIterable<Uint8Array>): AsyncGenerator<ServerEvent> {
  const decoder = new TextDecoder();
  let rest = "";
  let id = "";
  let data: string[] = [];
  for await (const chunk of body) {
    const lines = (rest + decoder.decode(chunk, { stream: true })).split("\n");
    rest = lines.pop() ?? "";
    for (const raw of lines) {
      const line = raw.replace(/\r$/, "");
      if (line === "" && data.length > 0) {
        yield { id, data: data.join("\n") };
        data = [];
      } else if (line.startsWith("id:")) id = line.slice(3).trimStart();
      else if (line.startsWith("data:")) data.push(line.slice(5).replace(/^ /, ""));
    }
  }
}
