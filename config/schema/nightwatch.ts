import type { z } from "zod";
import { duration } from "#adapters/quantities.ts";
import { isLoopback } from "#adapters/url-host.ts";
import { flag, secret, section } from "#adapters/values.ts";
import { listen } from "./address.ts";

/** `nightwatch`: the listener for the clients of nightwatch. */
export const nightwatch = section({
  listen: listen.prefault("127.0.0.1:8080").describe("Host and port."),
  token: secret.describe("The bearer token that clients send. It is valid only for the nightwatch API."),
  tls: flag
    .optional()
    .describe("Whether to use the API's certificate, or plain HTTP as nightwatch does; required for non-loopback addresses."),
  awakeFor: duration("7d").prefault("12h").describe("How long automatic sleep is suspended for a machine woken through this API."),
}).refine((given) => given.tls !== undefined || isLoopback(given.listen.host), {
  path: ["listen"],
  message: "This is reachable from other hosts, which can read the token unless it is encrypted",
  params: { fix: "Set tls: true to use the API's certificate, or tls: false for plain HTTP as with nightwatch" },
});

export type NightwatchConfig = z.output<typeof nightwatch>;
