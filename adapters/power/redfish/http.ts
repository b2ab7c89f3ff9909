import { jsonOf } from "#events";
import { type Connection, createConnection, type Exchange, type HttpDevice } from "../http.ts";
import { type Reply, summarize } from "./reply.ts";
import { reportTraffic } from "./traffic.ts";

/** A request whose body is sent as JSON. */
export type JsonExchange = Omit<Exchange, "body"> & { readonly body?: unknown };

/** One connection to one BMC, which carries JSON. */
export interface Http extends Omit<Connection, "exchange"> {
  /** Resolves for any status. Rejects with a `DeviceError` if there is no response. */
  exchange(request: JsonExchange): Promise<Reply>;
}

/** @param secret removed from all texts about a response */
export function createHttp(options: Pick<HttpDevice, "machine" | "address" | "tls" | "timeouts" | "tap"> & { secret: () => string }): Http {
  const connection = createConnection(options);
  const send = async ({ body, headers, ...request }: JsonExchange): Promise<Reply> => {
    const { header, status, text } = await connection.exchange({
      ...request,
      headers: {
        accept: "application/json",
        "odata-version": "4.0",
        ...(body !== undefined && { "content-type": "application/json" }),
        ...headers,
      },
      body: body === undefined ? undefined : JSON.stringify(body),
    });
    const parsed = parse(text);
    return { status, header, body: parsed, summary: summarize(status, parsed, options.secret()) };
  };
  return {
    ...connection,
    exchange(request) {
      const replying = send(request);
      const listener = options.tap?.(options.machine);
      if (listener) reportTraffic(listener, request, replying);
      return replying;
    },
  };
}

/** Parses JSON from a BMC, which may begin with a byte order mark; `undefined` if it is not valid. */
export const parse = (body: string): unknown => jsonOf(body.replace(/^\uFEFF/, ""));
