import { z } from "zod";
import { baseUrl, path, secret, section, text } from "#adapters/values.ts";
import { listen } from "./address.ts";

/** `bmcEvents`: the receiver to which BMCs send their events. */
export const bmcEvents = section({
  listen: listen.describe("Host and port of the event receiver, on the BMC network. Nothing else is served on this port."),
  url: baseUrl("https://10.0.10.2:7482").optional().describe("URL that BMCs send events to, if it differs from listen."),
  key: secret.describe("Reference to a random secret of at least 32 characters. Each machine's token is derived from it."),
  pools: z.array(text("the name of a pool")).optional().describe("The pools whose BMCs Lightsout subscribes to; default all."),
  tls: section({
    cert: path.describe("PEM file with the certificate chain."),
    key: path.describe("PEM file with the certificate's private key."),
  })
    .optional()
    .describe("The receiver's certificate; default: a self-signed one."),
}).refine(({ listen: { host, port }, url }) => url?.startsWith("https:") ?? (port !== 0 && host !== "0.0.0.0" && host !== "::"), {
  message: "BMCs need a specific HTTPS address to send events to",
  params: { fix: "Set listen to this host's address on the BMC network, or set url: https://…" },
});

export type BmcEventsConfig = z.output<typeof bmcEvents>;
