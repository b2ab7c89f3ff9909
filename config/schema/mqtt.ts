import { z } from "zod";
import { duration } from "#adapters/quantities.ts";
import { choice, flag, path, Refused, secret, section, text, urlLike, user, value, word } from "#adapters/values.ts";

const url = urlLike(
  /^mqtts?:\/\/[A-Za-z0-9.:[\]-]+$/,
  "mqtts://broker.home.example",
  new Refused(
    "is not the URL of a broker",
    "Write mqtts://host:port, or mqtt://host:port without TLS; user and password have their own keys",
  ),
);

const topicForm = /^[\w-]+(\/[\w-]+)*$/;
const topic = value(
  "a topic such as homeassistant",
  (given) => (topicForm.test(given) ? given : new Refused("is not a topic", "Write letters, digits, _ and -, with / between levels")),
  word(topicForm, "homeassistant"),
);

const tls = section({
  ca: path.optional().describe("File with the CA that signed the broker's certificate; default: the CAs that Node.js trusts."),
  cert: path.optional().describe("PEM file with a client certificate."),
  key: path.optional().describe("PEM file with the client certificate's private key."),
}).refine(({ cert, key }) => (cert === undefined) === (key === undefined), {
  message: "cert and key must be set together",
  params: { fix: "Set both cert and key" },
});

/** `mqtt`: the broker of Home Assistant. */
export const mqtt = section({
  url: url.describe("The broker: mqtts:// with TLS, mqtt:// without."),
  user: user.optional().describe("User name for the broker."),
  password: secret.optional().describe("Reference to the user's password."),
  tls: tls.optional().describe("Certificates for mqtts://."),
  discovery: topic.prefault("homeassistant").describe("The discovery prefix of Home Assistant."),
  pools: z.array(text("the name of a pool")).optional().describe("The pools whose machines appear as Home Assistant devices; default all."),
  wake: flag.prefault("true").describe("Whether machines have a Wake button."),
  awakeFor: duration("7d").prefault("1h").describe("How long automatic sleep is suspended after you press Wake."),
  sleep: choice(["empty", "drain"]).optional().describe("Adds a Sleep button: for empty machines only, or one that evicts pods first."),
  offlineAfter: duration("10m").prefault("15s").describe("How long Lightsout may be disconnected before its devices are unavailable."),
})
  .refine((given) => !given.tls || given.url.startsWith("mqtts:"), {
    path: ["tls"],
    message: "This has no effect, because mqtt:// is not encrypted",
    params: { fix: "Use mqtts:// in url" },
  })
  .refine((given) => !given.password || given.user !== undefined, {
    path: ["password"],
    message: "A password needs a user",
    params: { fix: "Set user too" },
  });

export type MqttConfig = z.output<typeof mqtt>;
