import { jsonOf } from "#events";
import { type Connection, createConnection, type Exchange, type Timeouts } from "../http.ts";
import type { TlsCheck } from "../tls.ts";
import { type Reply, summarize } from "./reply.ts";

/** A request whose body is sent as JSON. */
export type JsonExchange = Omit<Exchange, "body"> & { readonly body?: unknown };

/** One connection to one BMC, which carries JSON. */
export interface Http extends Omit<Connection, "exchange"> {
  /** Resolves for any status. Rejects with a `DeviceError` if there is no response. */
  exchange(request: JsonExchange): Promise<Reply>;
}

/** @param secret removed from all texts about a response */
export function createHttp(options: { machine: string; address: string; tls: TlsCheck; timeouts?: Timeouts; secret: () => string }): Http {
  const connection = createConnection(options);
  return {
    ...connection,
    async exchange({ body, headers, ...request }) {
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
    },
  };
}

/** Parses JSON from a BMC, which may begin with a byte order mark; `undefined` if it is not valid. */
export const parse = (body: string): unknown => jsonOf(body.replace(/^\uFEFF/, ""));
