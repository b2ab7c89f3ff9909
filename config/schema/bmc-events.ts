import { z } from "zod";
import { baseUrl, path, secret, section, text } from "#adapters/values.ts";
import { listen } from "./address.ts";

/** `bmcEvents`: the receiver to which BMCs send their events. */
export const bmcEvents = section({
  listen: listen.describe("Host and port of the receiver, in the network of the BMCs. It serves nothing else."),
  url: baseUrl("https://10.0.10.2:7482").optional().describe("Where BMCs reach the receiver, if not at listen."),
  key: secret.describe("Reference to a random text of at least 32 characters, from which each machine's token is made."),
  pools: z.array(text("the name of a pool")).optional().describe("The pools whose BMCs get a subscription; default all."),
  tls: section({
    cert: path.describe("File with the certificate and its chain, PEM."),
    key: path.describe("File with the key of the certificate, PEM."),
  })
    .optional()
    .describe("The receiver's certificate; default: a self-signed one."),
}).refine(({ listen: { host, port }, url }) => url?.startsWith("https:") ?? (port !== 0 && host !== "0.0.0.0" && host !== "::"), {
  message: "BMCs need one address with TLS to which they can send",
  params: { fix: "Write this host's address in their network as listen, or write url: https://…" },
});

export type BmcEventsConfig = z.output<typeof bmcEvents>;
