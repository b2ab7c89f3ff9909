import { DeviceError, type DeviceErrorCode, type Effect, hasUnknownEffect, type Permit } from "#events";
import { createDigest } from "../digest.ts";
import { createGovernor } from "../governor.ts";
import { brokeOff, type Connection, createConnection, type HttpAnswer, type HttpDevice } from "../http.ts";
import { createPassword } from "../password.ts";
import { loadMessages, type Messages } from "./messages.ts";
import { createTranscriber } from "./traffic.ts";
import { type Element, text } from "./xml.ts";

/** Sends requests that change nothing. */
export interface Reader {
  readonly machine: string;
  readonly messages: Messages;
  /** Returns the body of the response. Tries again while AMT is silent or busy. A SOAP fault is `LO_BMC_REFUSED`. */
  read(operation: string, message: string): Promise<Element>;
}

export interface Writer extends Reader {
  /** Passes the gate and sends one request: never again, and never with a new login. Call it after a read, which fetches the challenge. */
  write(operation: string, message: string): Promise<Element>;
}

/** Sends requests to one AMT, one at a time. */
export interface Link {
  reader(signal?: AbortSignal): Promise<Reader>;
  /** Runs an act on one connection, with no other request in between. Its requests are not spaced, because the gate closes after 5 s. */
  act<Result>(permit: Permit, work: (writer: Writer) => Promise<Result>): Promise<Result>;
  /** The `Server` header of the last response. */
  server(): string | undefined;
  /** The password in use. */
  password(): string;
  close(): void;
}

export const wsmanPath = "/wsman";

/** AMT often fails the first request, and its link drops for some seconds after each change of power (MAAS, amt.py). */
const retry = { everyMs: 1000, forMs: 10_000, codes: new Set<string>(["LO_BMC_UNREACHABLE", "LO_BMC_TIMEOUT", "LO_BMC_BUSY"]) };

const whenSilent =
  "Check the address and the network. If AMT is unreachable only while the machine is off, run lightsout doctor while it is on. If AMT never responds, unplug the machine for 30 s";

/** Sends nothing before the first read or act. By default it pauses a second between requests: the firmware is slow (MAAS, amt.py). */
export function createLink(options: HttpDevice): Link {
  const { address, clock, machine, spacingMs = 1000, timeouts = { connectMs: 10_000, requestMs: 15_000 }, tls } = options;
  const password = createPassword(options);
  const governor = createGovernor({ machine, clock, spacingMs }, password);
  const digest = createDigest({
    user: options.user,
    get password() {
      return password.current();
    },
  });
  const closed = new AbortController();
  let server: string | undefined;

  /** AMT closes idle connections without notice, so none is kept. */
  const connected = <Result>(operation: string, signal: AbortSignal | undefined, work: (connection: Connection) => Promise<Result>) =>
    governor.turn(
      operation,
      async () => {
        const connection = createConnection({ machine, address, tls, timeouts, whenSilent });
        try {
          return await work(connection);
        } finally {
          await connection.close();
        }
      },
      signal,
    );

  let transcribe: ReturnType<typeof createTranscriber> | undefined;

  const report = async (message: string, isWrite: boolean, answer?: HttpAnswer): Promise<void> => {
    const listener = options.tap?.(machine);
    // A challenge and its response would let others guess the password.
    if (!listener || answer?.status === 401) return;
    transcribe ??= createTranscriber(await loadMessages());
    listener.traffic({ ...transcribe(message, answer), ...(isWrite && { isWrite }) });
  };

  const post = async (connection: Connection, { message, operation, signal }: Request, gate?: () => Promise<void>) => {
    const authorization = digest.authorization("POST", wsmanPath);
    const headers = { "content-type": "application/soap+xml; charset=utf-8", ...(authorization && { authorization }) };
    const request = { method: "POST", path: wsmanPath, operation, headers, body: message, signal } as const;
    const changes = gate !== undefined;
    const answer = await connection.exchange({ ...request, gate, changes }).catch(async (error: unknown) => {
      if (!changes || hasUnknownEffect(error)) await report(message, changes);
      throw error;
    });
    await report(message, changes, answer);
    if (authorization && answer.status === 200) password.accepted();
    server = answer.header("server");
    return {
      answer,
      hadLogin: authorization !== undefined,
      challenge: answer.status === 401 ? digest.learn(answer.header("www-authenticate")) : undefined,
    };
  };

  /** The first 401 brings a challenge. If the answer to it gets 401 too, the password is wrong, and only a new one is tried. */
  const postLoggedIn = async (connection: Connection, request: Request): Promise<HttpAnswer> => {
    const first = await post(connection, request);
    if (!first.challenge) return first.answer;
    if (first.hadLogin && !first.challenge.stale) password.doubted();
    do {
      const { answer, challenge } = await post(connection, request);
      if (answer.status !== 401 || challenge?.stale) return answer;
    } while (governor.rejected());
    const about = { target: machine, operation: request.operation, effect: "none" } as const;
    // The next login begins without a challenge, so that it costs one attempt.
    digest.learn(undefined);
    throw new DeviceError("LO_BMC_AUTH", about, "AMT did not accept the login", {
      hint: "Check the user and password of this machine's AMT",
    });
  };

  const createReader = async (given: AbortSignal | undefined, send: (request: Request) => Promise<HttpAnswer>): Promise<Reader> => {
    const messages = await loadMessages();
    const read = async (operation: string, message: string) => {
      const signal = given ? AbortSignal.any([given, closed.signal]) : closed.signal;
      const until = clock.mono() + retry.forMs;
      for (let tries = 1; ; tries += 1) {
        try {
          return bodyOf(await send({ operation, message, signal }), messages, { target: machine, operation }, "none");
        } catch (error) {
          const inTime = clock.mono() < until || (tries === 1 && brokeOff(error));
          if (!(error instanceof DeviceError && retry.codes.has(error.code) && inTime)) throw error;
          await clock.sleep(retry.everyMs, signal).catch(() => Promise.reject(error));
        }
      }
    };
    return { machine, messages, read };
  };

  return {
    reader: (signal) =>
      createReader(signal, (request) => connected(request.operation, request.signal, (connection) => postLoggedIn(connection, request))),
    act: (permit, work) =>
      connected(permit.verb, permit.signal, async (connection) => {
        const reader = await createReader(permit.signal, (request) => postLoggedIn(connection, request));
        const write = async (operation: string, message: string) => {
          const { answer } = await post(connection, { operation, message, signal: permit.signal }, () => permit.gate());
          return bodyOf(answer, reader.messages, { target: machine, operation }, "unknown");
        };
        return await work({ ...reader, write });
      }),
    server: () => server,
    password: password.current,
    close: () => closed.abort(),
  };
}

interface Request {
  readonly operation: string;
  readonly message: string;
  readonly signal: AbortSignal;
}

/**
 * The body of a response that accepts the request. Throws a `DeviceError` for any other.
 *
 * @param unclearEffect the effect if the response does not show that AMT has refused the request
 */
export function bodyOf(
  answer: HttpAnswer,
  messages: Messages,
  about: { target: string; operation: string },
  unclearEffect: Effect,
): Element {
  const { status } = answer;
  const fail = (code: DeviceErrorCode, effect: Effect, message: string, hint: string): never => {
    throw new DeviceError(code, { ...about, effect }, message, { hint });
  };
  const body = messages.read(answer.text);
  if (status === 200 && body && body.name !== "Fault") return body;
  const subcode = text(body, "Code", "Subcode", "Value")?.replace(/^\w+:/, "");
  const seen = `AMT answered ${[status, subcode, text(body, "Reason", "Text")].filter(Boolean).join(" ")}`;
  if (status === 401 && /^digest\s/i.test(answer.header("www-authenticate") ?? ""))
    return fail("LO_BMC_BUSY", "none", "AMT asked for a new login", "Try again");
  if (status >= 500) return fail("LO_BMC_BUSY", unclearEffect, seen, "Try again later");
  if (status === 403 || subcode === "AccessDenied")
    return fail("LO_BMC_REFUSED", "none", seen, "Use AMT's admin account, or grant this user the required realm");
  if (status === 400 || status === 404) return fail("LO_BMC_REFUSED", "none", seen, "Check that AMT answers here, and update the firmware");
  const effect = status < 300 ? unclearEffect : "none";
  return fail("LO_BMC_PROTOCOL", effect, `${seen}, which is not WS-Management`, "Check that AMT answers at this address and port");
}
