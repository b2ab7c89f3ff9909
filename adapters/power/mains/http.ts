import { type IncomingHttpHeaders, type IncomingMessage, request } from "node:http";
import type { Socket } from "node:net";
import { DeviceError, jsonOf, type Permit, readAll } from "#events";
import { connectUnlessAborted } from "../../http-client.ts";
import { hostInUrl } from "../../url-host.ts";
import { createConnector, type TlsCheck } from "../tls.ts";
import { type RelayOptions, wrongLogin } from "./driver.ts";

export interface Call {
  /** Names the request in errors. The path is never shown, because it may hold a password. */
  readonly operation: string;
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** Sent as JSON in a POST. Without it the request is a GET. */
  readonly body?: unknown;
  readonly signal?: AbortSignal | undefined;
  /** Given for a request that switches. Its gate is passed once the connection is open. */
  readonly permit?: Permit | undefined;
}

export interface Answer {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
  /** `undefined` if the body is not JSON. */
  readonly json: unknown;
}

export const checkNetwork = "Check its address, its power and the network";

/** The largest answer to read, in bytes. */
const sizeLimit = 256 * 1024;

/**
 * Returns a function that sends one request, and resolves for any status. It never resends and follows no redirect. Each request has a
 * connection of its own, because a plug has only a few and drops idle ones. A plug is switched by a GET, which `../http.ts` cannot gate.
 */
export function createCaller(
  options: RelayOptions & { readonly whenSilent?: string },
  at: { address: string; port: number },
  tls: TlsCheck = { plain: true },
): (call: Call) => Promise<Answer> {
  const { target, timeoutMs = 10_000, whenSilent = checkNetwork } = options;
  const host = `${hostInUrl(at.address)}:${at.port}`;
  const connector = createConnector({ machine: target, tls, connectMs: timeoutMs });
  const connect = (over: AbortSignal) =>
    new Promise<Socket>((resolve, reject) => {
      const protocol = "plain" in tls ? "http:" : "https:";
      connectUnlessAborted(connector, { protocol, host, hostname: at.address, port: String(at.port) }, over, (error, socket) => {
        if (!socket) return reject(error);
        resolve(socket.on("error", () => undefined));
      });
    });

  return async ({ body, headers, operation, path, permit, signal = permit?.signal }) => {
    const within = () => AbortSignal.any([AbortSignal.timeout(timeoutMs), ...(signal ? [signal] : [])]);
    const socket = await connect(within()).catch(toError);
    if (socket instanceof Error) throw failed(socket, { target, operation, effect: "none" }, "no connection", whenSilent);
    try {
      await permit?.gate();
      const payload = body === undefined ? undefined : JSON.stringify(body);
      const all = { host, connection: "close", ...(payload && { "content-type": "application/json" }), ...headers };
      return await new Promise<IncomingMessage>((resolve, reject) => {
        const options = { method: payload ? "POST" : "GET", path, headers: all, signal: within(), createConnection: () => socket };
        request(options, resolve).on("error", reject).end(payload);
      })
        .then(async (response) => {
          const text = String(await readAll(sizeLimit, response));
          return { status: response.statusCode ?? 0, headers: response.headers, text, json: jsonOf(text) };
        })
        .catch((error: Error) => {
          throw failed(error, { target, operation, effect: permit ? "unknown" : "none" }, "no answer", whenSilent);
        });
    } finally {
      socket.destroy();
    }
  };
}

const toError = (error: unknown): Error => (error instanceof Error ? error : new Error(String(error)));

/** Keeps only the code of the cause: its message may quote the request. */
function failed(
  error: NodeJS.ErrnoException,
  about: ConstructorParameters<typeof DeviceError>[1],
  what: string,
  whenSilent: string,
): DeviceError {
  if (error instanceof DeviceError) return error;
  const code = String(error.code ?? error.name);
  if (/CERT|SELF_SIGNED|UNABLE_TO_(GET|VERIFY)|ERR_TLS/.test(code)) {
    const hint = "Set mains.tls.ca to the CA that signed it, or mains.tls.pin to its fingerprint";
    return new DeviceError("LO_BMC_CERTIFICATE", about, `its certificate is not trusted: ${code}`, { hint });
  }
  const hint = code.startsWith("ERR_SSL_") ? "If the device does not use TLS, set mains.tls.plain: true" : whenSilent;
  const isLate = /Timeout|Abort|TIMEOUT/.test(`${error.name} ${code}`);
  return new DeviceError(isLate ? "LO_BMC_TIMEOUT" : "LO_BMC_UNREACHABLE", about, isLate ? `${what} in time` : `${what}: ${code}`, {
    hint,
  });
}

/** Where an answer redirects to, if that is HTTPS. Never show it: it repeats the path, which may hold a password. */
export function httpsTarget({ headers, status }: Answer): URL | undefined {
  const url = status >= 300 && status < 400 ? URL.parse(headers.location ?? "") : null;
  return url?.protocol === "https:" ? url : undefined;
}

/** Returns the JSON of a good answer, and throws for any other. `unknown` is the hint for a device that does not know the outlet. */
export function accepted(answer: Answer, target: string, { operation, permit }: Call, unknown: string): unknown {
  const { json, status } = answer;
  if (status === 200 && json !== undefined) return json;
  if (status === 401) throw wrongLogin(target, operation, "the device rejects the login");
  const isRefusal = status >= 400 && status < 500;
  const about = { target, operation, effect: permit && !isRefusal ? "unknown" : "none" } as const;
  if (status === 429 || status === 503) {
    const retryAfterMs = 1000 * Number(answer.headers["retry-after"]) || 0;
    throw new DeviceError("LO_BMC_BUSY", about, `the device is busy: HTTP ${status}`, { retryAfterMs });
  }
  if (httpsTarget(answer)) {
    const hint =
      "Set mains.tls with the device's pin or CA, and set the HTTPS port if it is not the default. `lightsout init <address> --add` shows a Shelly's fingerprint";
    throw new DeviceError("LO_BMC_PROTOCOL", about, `the device redirects to HTTPS (HTTP ${status})`, { hint });
  }
  if (status === 403)
    throw new DeviceError("LO_BMC_REFUSED", about, "the device returned HTTP 403", { hint: "Check that it has not banned this host" });
  if (status >= 400) throw new DeviceError("LO_BMC_REFUSED", about, `the device returned HTTP ${status}`, { hint: unknown });
  throw new DeviceError("LO_BMC_PROTOCOL", about, `the response (HTTP ${status}) is not JSON`, {
    hint: "Check mains.kind, address and port",
  });
}
