import { z } from "zod";
import { isLoopback } from "#adapters/url-host.ts";
import { baseUrl, choice, flag, like, path, Refused, section, text, value } from "#adapters/values.ts";
import { listen } from "./address.ts";
import { signOn } from "./sign-on.ts";

// SHA-256 of an empty text and of a lone line break. People get these if the command that makes a token fails.
const ofNothing = [
  "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855",
  "01ba4719c80b6fe911b091a7c05124b64eeece964e09c058ef8f9805daca546b",
];

const makeToken = "lightsout token";

const sha256 = value(
  "the SHA-256 of a token",
  (given) => {
    const digest = given.toLowerCase();
    if (ofNothing.includes(digest))
      return new Refused("is the SHA-256 of an empty string", `Create a token and its digest with: ${makeToken}`);
    if (/^[0-9a-f]{64}$/.test(digest) && !/^(.)\1+$/.test(digest)) return digest;
    return new Refused("is not a SHA-256 digest", `Create a token and its digest with: ${makeToken}`);
  },
  like(/^[0-9A-Fa-f]{64}$/),
);

const moment = /^\d{4}-\d\d-\d\d(T\d\d:\d\d(:\d\d)?(Z|[+-]\d\d:\d\d))?$/;

/** Milliseconds since the epoch. A date without a time lasts until the end of that day. */
const expires = value(
  "a day such as 2027-06-30, or a time such as 2027-06-30T18:00Z",
  (given): number | Refused => {
    const [day = "", time] = given.split("T");
    const midnight = moment.test(given) ? Date.parse(`${day}T00:00Z`) : Number.NaN;
    // JavaScript turns a day that does not exist, such as 30 February, into a day of the next month.
    const isDay = !Number.isNaN(midnight) && new Date(midnight).toISOString().startsWith(day);
    const at = time === undefined ? midnight + 86_400_000 : Date.parse(given);
    return isDay && !Number.isNaN(at) ? at : new Refused("is neither a day nor a time", "Write it like 2027-06-30 or 2027-06-30T18:00Z");
  },
  like(moment, "2027-06-30", "2027-06-30T18:00Z"),
);

/** What a token may do: look, run and approve, or change how Lightsout works. */
const token = section({
  name: text("who or what uses the token").describe("Who or what uses the token."),
  role: choice(["viewer", "operator", "admin"]).describe("viewer reads; operator also runs, holds and approves; admin also changes trust."),
  program: flag
    .optional()
    .describe("Marks a token for automation: its restarts count against the budgets, and it cannot approve or override."),
  sha256: sha256.describe("SHA-256 of the token, 64 hexadecimal digits."),
  expires: expires.optional().describe("The token's last valid day (UTC) or its expiry time. By default it never expires."),
});

/** How the API is encrypted. */
export type ApiTls =
  | { readonly kind: "off" }
  | { readonly kind: "files"; readonly cert: string; readonly key: string }
  /** Lightsout creates the key and certificate itself, and keeps them in `file`. */
  | {
      readonly kind: "self-signed";
      /** Empty means next to the store. Absolute after loading. */
      readonly file: string;
      /** Whether the configuration asks for TLS. If so, it is used on loopback too. */
      readonly asked: boolean;
    };

const onOrOff = (input: unknown) =>
  input === "on" || input === "true" ? {} : input === "off" || input === "false" ? { off: "true" } : input;

const tls = z
  .preprocess(
    onOrOff,
    section({
      off: flag.optional().describe("The same as tls: off, which is plain HTTP."),
      cert: path.optional().describe("PEM file with the certificate chain; requires key. Both files are reloaded when they change."),
      key: path.optional().describe("PEM file with the certificate's private key."),
      selfSigned: path.optional().describe("Where Lightsout saves its self-signed certificate; default next to the store."),
    }),
  )
  .meta({ inOneWord: { enum: ["on", "off", true, false] } })
  .transform(({ cert, key, off = false, selfSigned }, context): ApiTls => {
    const ways = [off, cert !== undefined || key !== undefined, selfSigned !== undefined].filter(Boolean).length;
    const refuse = (message: string, fix: string) => {
      context.addIssue({ code: "custom", message, params: { fix }, input: undefined });
      return z.NEVER;
    };
    if (ways > 1) return refuse("More than one TLS mode is set", "Set only one of tls: off, cert and key, or selfSigned");
    if (off) return { kind: "off" };
    if (cert !== undefined && key !== undefined) return { kind: "files", cert, key };
    if (cert !== undefined || key !== undefined) return refuse("cert and key must be set together", "Set both cert and key");
    return { kind: "self-signed", file: selfSigned ?? "", asked: true };
  });

/** Whether the API uses TLS when it listens on `host`. */
export const hasTls = (tls: ApiTls, host: string): tls is Exclude<ApiTls, { kind: "off" }> =>
  tls.kind === "files" || (tls.kind === "self-signed" && (tls.asked || !isLoopback(host)));

const defaultTls: ApiTls = { kind: "self-signed", file: "", asked: false };

/** `http`: where the API listens, and who may use it. Listening beyond loopback requires tokens. */
export const http = section({
  listen: listen.prefault("127.0.0.1:7480").describe("Host and port of the API. A non-loopback address requires tokens."),
  url: baseUrl("https://lightsout.home.example").optional().describe("External URL of the dashboard, used for links in notifications."),
  tls: tls
    .optional()
    .describe(
      "TLS for the API. On by default for non-loopback addresses, with a self-signed certificate that `lightsout login` pins. " +
        "With off, others on the network can steal tokens, so use it only behind a proxy that terminates TLS.",
    ),
  tokens: z
    .array(token)
    .default([])
    .describe(
      "API tokens. Without tokens, root and the user that runs Lightsout have full access, and other users of this host have read access.",
    ),
  signOn: signOn.optional().describe("Single sign-on for the dashboard, with OpenID Connect. Requires url and a token."),
})
  .superRefine((given, context) => {
    const add = (path: (string | number)[], message: string, fix: string) =>
      context.addIssue({ code: "custom", message, params: { fix }, path, input: undefined });
    if (!isLoopback(given.listen.host) && given.tokens.length === 0) {
      add(
        ["listen"],
        `${given.listen.host} is reachable from other hosts, and there are no tokens`,
        `Create one with: ${makeToken} and write its digest as http.tokens: [{name: me, role: admin, sha256: <digest>}]; or listen on 127.0.0.1:${given.listen.port}`,
      );
    }
    if (given.signOn && given.url === undefined)
      add(["signOn"], "Single sign-on needs http.url for its redirect URI", "Set http.url to the address of the dashboard");
    if (given.signOn && given.tokens.length === 0)
      add(["signOn"], "You need a token for when the provider is down", "Create one: lightsout token create <name> --role admin");
    for (const key of ["name", "sha256"] as const) {
      for (const [index, one] of given.tokens.entries()) {
        const first = given.tokens.findIndex((other) => other[key] === one[key]);
        if (first !== index)
          add(["tokens", index, key], `Token ${given.tokens[first]?.name} has the same ${key}`, "Use a unique value for each token");
      }
    }
  })
  .transform(({ tls: written, ...rest }) => ({ ...rest, tls: written ?? defaultTls }));
