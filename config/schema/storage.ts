import { z } from "zod";
import { serverTls } from "#adapters/power/tls.ts";
import { whole } from "#adapters/quantities.ts";
import { ipOf, isInitiator } from "#adapters/storage/gates.ts";
import { choice, host, named, Refused, secret, section, urlLike, user, value } from "#adapters/values.ts";

const kinds = ["auto", "none", "ceph", "longhorn"] as const;

const truenas = section({
  address: host.describe("Host name or IP address of TrueNAS."),
  port: whole(1, 65_535).prefault("443").describe("The HTTPS port of TrueNAS."),
  user: user.describe("The user to whom the API key belongs."),
  key: secret.describe("Reference to the API key."),
  tls: serverTls,
});

const url = urlLike(
  /^https?:\/\/[^\s@]+$/,
  "https://nas.lan/attached",
  new Refused("must be a URL without credentials", "Write it like https://nas.lan/attached"),
);

const http = section({
  url: url.describe("URL that lists the clients of the storage."),
  token: secret.optional().describe("Reference to a bearer token; needs https."),
  tls: serverTls,
}).transform((gate, context) => {
  if (gate.url.startsWith("https:") || (!gate.token && gate.tls.verify === "first-use")) return gate;
  const params = { fix: "Use an https URL, or remove token and tls" };
  context.addIssue({ code: "custom", message: "token and tls need https", params, path: ["url"], input: undefined });
  return z.NEVER;
});

const address = value("an IP address or an IQN", (given) =>
  isInitiator(given)
    ? given
    : (ipOf(given) ?? new Refused("is not an IP address or an IQN", "Write it like 10.0.20.21 or iqn.2004-10.com.ubuntu:01:5f2a")),
);

/** `storage`: the replicated storage on the machines, and the servers that are asked before a machine goes off. */
export const storage = z
  .preprocess(
    (input) => (typeof input === "string" ? { replicated: input } : (input ?? {})),
    section({
      replicated: choice(kinds, { rook: "Write ceph", truenas: "Write storage: { truenas: { address, user, key } }" })
        .prefault("auto")
        .describe("Storage whose health is checked before a machine is taken out of service."),
      truenas: truenas.optional().describe("A machine is not shut down while it has an iSCSI or NVMe-oF session to this TrueNAS."),
      http: z.array(http).default([]).describe("A machine is not shut down while one of these URLs lists it."),
      addresses: named(/^\S+$/, z.array(address))
        .default({})
        .describe("Additional IP addresses (for example on a storage network) and iSCSI initiator IQNs, by machine name."),
    }),
  )
  .meta({ inOneWord: { enum: kinds } });
