import { gunzipSync } from "node:zlib";
import {
  type Clock,
  DeviceError,
  type DeviceErrorCode,
  type Duration,
  messageOf,
  milliseconds,
  RefusedError,
  readAll,
  TooLongError,
} from "#events";
import { gatedBody } from "../gated-body.ts";
import { createSingleClient } from "../http-client.ts";
import { hostInUrl } from "../url-host.ts";
import type { Secret } from "../values.ts";
import { loginOf, type PasswordSource } from "./password.ts";
import { type BmcTls, createConnector, type Pins, type TlsCheck, tlsCheck } from "./tls.ts";
import type { Tap } from "./transcript.ts";

/**
 * One HTTP request. `changes` marks a request that can change the machine: the effect of its failure depends on whether it can have been
 * sent.
 */
export interface Exchange {
  readonly method: "GET" | "POST" | "PUT" | "PATCH" | "DELETE";
  readonly path: string;
  /** What errors call the request. Default: its method and path. */
  readonly operation?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | undefined;
  /** A streamed body, in place of `body`. Only `signal` limits how long such a request takes. */
  readonly upload?: Upload | undefined;
  readonly changes?: boolean;
  /** Awaited once the connection is open, immediately before a change is sent. A request with a gate needs a body. */
  readonly gate?: (() => Promise<void>) | undefined;
  readonly signal?: AbortSignal | undefined;
  /** The largest response to read. Default 2 MiB. */
  readonly maxBytes?: number | undefined;
}

export interface Upload {
  readonly length: number;
  /** If this throws a `RefusedError`, the request is broken off and rejects with it. */
  readonly chunks: AsyncIterable<Buffer>;
}

/** One response, whatever its status. */
export interface HttpAnswer {
  readonly status: number;
  /** The text of the status line. */
  readonly reason: string;
  /** The value of a header by its lower-case name. */
  readonly header: (name: string) => string | undefined;
  /** Empty if an error, or the response to a change, broke off after its status. */
  readonly text: string;
}

/** One connection to one BMC. Never retries and never follows redirects. */
export interface Connection {
  /** Scheme, host and port. Requests go nowhere else. */
  readonly origin: string;
  /** Resolves for any status. Rejects with a `DeviceError` if there is no response. */
  exchange(request: Exchange): Promise<HttpAnswer>;
  close(): Promise<void>;
}

/** Network timeouts, in real milliseconds. */
export interface Timeouts {
  /** TCP and TLS. Default 10 000 (libredfish). */
  readonly connectMs?: number;
  /** From the request to the end of the response. Default 60 000 (ironic). */
  readonly requestMs?: number;
  /** An idle connection is closed after this long, even if the BMC offers to keep it. Default 4000. */
  readonly idleMs?: number;
}

/** Replaces the network and the event loop, so that a driver can run in fake time. */
export interface Transport {
  connect(machine: string, address: string): Connection;
  nextTurn(): Promise<void>;
}

/** How to reach a device that speaks HTTP, and how to log in. */
export interface HttpDevice extends PasswordSource, Partial<Transport> {
  /** Named in errors, and the key of the pinned certificate. */
  readonly machine: string;
  /** Host and port, as in a URL. */
  readonly address: string;
  readonly user: string;
  readonly tls: TlsCheck;
  readonly clock: Clock;
  /** Minimum pause between two requests, in milliseconds. Default: what suits the protocol. */
  readonly spacingMs?: number;
  readonly timeouts?: Timeouts;
  readonly tap?: Tap | undefined;
}

/** Converts the `bmc` of a machine. Throws if the file with the certificate authority cannot be read. */
export const httpDeviceOf = (
  machine: string,
  bmc: { address: string; port: number; user: string; password: Secret; tls: BmcTls; spacing?: Duration | undefined },
  { clock, pins, tap, transport }: { clock: Clock; pins: Pins; tap?: Tap | undefined; transport?: Transport },
): HttpDevice => ({
  ...transport,
  machine,
  address: `${hostInUrl(bmc.address)}:${bmc.port}`,
  ...loginOf(bmc),
  tls: tlsCheck(bmc.tls, pins),
  clock,
  tap,
  ...(bmc.spacing !== undefined && { spacingMs: milliseconds(bmc.spacing) }),
});

/**
 * The largest response to read, in bytes: a log page with some thousand entries fits. Parsing JSON blocks the process, for up to a tenth of
 * a second per megabyte.
 */
const sizeLimit = 2 * 1024 * 1024;

/**
 * @param address host and port, as in a URL
 * @param whenSilent what a person should do if the BMC does not answer
 */
export function createConnection(options: {
  machine: string;
  address: string;
  tls: TlsCheck;
  timeouts?: Timeouts;
  whenSilent?: string;
  connect?: Transport["connect"];
}): Connection {
  if (options.connect) return options.connect(options.machine, options.address);
  const { machine, address, tls, whenSilent = "Check the BMC's address, power and network" } = options;
  const { connectMs = 10_000, idleMs = 4000, requestMs = 60_000 } = options.timeouts ?? {};
  const connect = createConnector({ machine, tls, connectMs });
  let answered = 0;
  let breaksReused = false;
  let current: { reached: boolean } | undefined;

  const { origin } = new URL(`${"plain" in tls ? "http" : "https"}://${address}`);
  const client = createSingleClient(origin, {
    pipelining: 1,
    keepAliveTimeout: idleMs,
    keepAliveMaxTimeout: idleMs,
    connect: (target, done) => {
      // Only one request runs at a time. While its connection is being opened, the request cannot have been sent.
      if (current) current.reached = false;
      return connect(target, (error, socket) => {
        if (error || !socket) return done(error ?? new Error("no socket"), null);
        answered = 0;
        if (current) current.reached = true;
        done(null, socket);
      });
    },
  });

  return {
    origin,
    async exchange({ method, path, headers, body, upload, gate, signal, ...rest }) {
      const { changes = false, maxBytes = sizeLimit, operation = `${method} ${path}` } = rest;
      const about = (reached: boolean) => ({ target: machine, operation, effect: reached && changes ? "unknown" : "none" }) as const;
      // Sockets run in real time, so this timeout does not use the Clock.
      const timeout = upload && signal ? signal : AbortSignal.timeout(requestMs);
      const bound = signal ? AbortSignal.any([signal, timeout]) : timeout;
      if (bound.aborted) throw new DeviceError("LO_BMC_TIMEOUT", about(false), "timed out before the request was sent");
      const mine = { reached: true };
      current = mine;
      const payload = body === undefined ? undefined : Buffer.from(body);
      const streamed = upload?.chunks ?? (gate && payload);
      const gated = streamed && gatedBody(streamed, gate);
      const content = upload ?? payload;
      try {
        const response = await client.request({
          method,
          path,
          headers: { ...(content && { "content-length": String(content.length) }), ...headers },
          body: gated?.stream() ?? payload ?? null,
          signal: bound,
          reset: breaksReused,
          ...(upload && { headersTimeout: 0 }),
        });
        answered += 1;
        const text = await read(response.body, maxBytes, changes || response.statusCode >= 400);
        return { status: response.statusCode, reason: response.statusText, header: (name) => [response.headers[name]].flat()[0], text };
      } catch (error) {
        gated?.throwIfRefused();
        if (error instanceof DeviceError || error instanceof RefusedError) throw error;
        if (gate && !gated?.wasSent()) mine.reached = false;
        // HPE resets connections that are used again (libredfish network.rs): from then on each request gets one of its own.
        if (answered > 0 && broken.has(codeOf(error))) breaksReused = true;
        const { code, message, hint } = judge(error, mine.reached, whenSilent);
        throw new DeviceError(code, about(mine.reached), message, { cause: error, ...(hint ? { hint } : {}) });
      } finally {
        current = undefined;
      }
    },
    async close() {
      await client.destroy();
    },
  };
}

async function read(body: AsyncIterable<Uint8Array>, maxBytes: number, isStatusEnough: boolean): Promise<string> {
  try {
    const bytes = await readAll(maxBytes, body);
    // An iLO compresses its registries without being asked.
    const isGzip = bytes[0] === 0x1f && bytes[1] === 0x8b;
    return (isGzip ? gunzipSync(bytes, { maxOutputLength: maxBytes }) : bytes).toString("utf8");
  } catch (error) {
    // The status alone answers a change or reports an error. Some iDRAC8s break off the body of a 401.
    if (isStatusEnough) return "";
    throw error;
  }
}

/** Whether the connection broke without a response: the only failure after which a read is retried. */
export function brokeOff(error: unknown): boolean {
  return error instanceof DeviceError && error.code === "LO_BMC_UNREACHABLE" && broken.has(codeOf(error.cause));
}

const broken = new Set(["ECONNRESET", "EPIPE", "UND_ERR_SOCKET"]);

function codeOf(error: unknown): string {
  return typeof error === "object" && error !== null && "code" in error ? String(error.code) : "";
}

function judge(error: unknown, reached: boolean, whenSilent: string): { code: DeviceErrorCode; message: string; hint?: string } {
  const code = codeOf(error);
  const detail = messageOf(error);
  const name = error instanceof Error ? error.name : "";
  if (code.startsWith("ERR_SSL_")) {
    return { code: "LO_BMC_UNREACHABLE", message: `TLS failed: ${detail}`, hint: "An old BMC may need tls.legacy for this machine" };
  }
  if (/CERT|SELF_SIGNED|UNABLE_TO_(GET|VERIFY)|ERR_TLS/.test(code)) {
    return { code: "LO_BMC_CERTIFICATE", message: detail, hint: "Set tls.ca to the CA that signed it, or tls.pin to its fingerprint" };
  }
  if (/Timeout|Abort/.test(name) || code.endsWith("_TIMEOUT")) {
    return reached
      ? { code: "LO_BMC_TIMEOUT", message: "no answer in time" }
      : { code: "LO_BMC_UNREACHABLE", message: "no connection in time", hint: whenSilent };
  }
  if (error instanceof TooLongError)
    return { code: "LO_BMC_PROTOCOL", message: detail, hint: "Clear the BMC's log, or update its firmware" };
  if (code.startsWith("Z_") || code === "ERR_BUFFER_TOO_LARGE") {
    return { code: "LO_BMC_PROTOCOL", message: `the response cannot be decompressed: ${detail}` };
  }
  if (code.startsWith("HPE_") || code.startsWith("UND_ERR_HEADERS")) {
    return { code: "LO_BMC_PROTOCOL", message: `the response is not valid HTTP: ${detail}` };
  }
  return { code: "LO_BMC_UNREACHABLE", message: detail || code || "no answer", hint: whenSilent };
}
