import { z } from "zod";
import { pin } from "#adapters/power/tls.ts";
import { dataProblems, remoteDataProblems } from "#adapters/triggers/rules.ts";
import { anyWord, baseUrl, like, named, path, Refused, secret, section, shown, text, user, value } from "#adapters/values.ts";
import { type EventDefinition, nearest } from "#events";
import type { ConfigFinding } from "./problem.ts";

const labelForm = /^[A-Za-z_]\w*$/;
const label = value(
  "the name of a label",
  (given) => (labelForm.test(given) ? given : new Refused("is not the name of a label", "Write letters, digits and _")),
  like(labelForm, "node"),
);
const event = text("an event such as node-lost");

const values = z
  .preprocess((input) => (typeof input === "string" ? [input] : input), z.array(text("the value of the label")).min(1))
  .meta({ inOneWord: anyWord });
const match = named(labelForm, values).default({});

const rule = z
  .preprocess(
    (input) => (typeof input === "string" ? { event: input } : input),
    section({
      event: event.describe("The event to send when the alert fires."),
      match: match.describe("Labels that the alert must have, each with a value or a list; default alertname: the name of the rule."),
      data: named(labelForm, text("a value, or <label>"))
        .default({})
        .describe("Fields of the event. A label name in angle brackets is replaced by the label's value."),
    }),
  )
  .meta({ inOneWord: anyWord });

/** `alertmanager`: the alerts that become events, and where machines are silenced. */
export const alertmanager = section({
  url: baseUrl("http://alertmanager.lan:9093")
    .optional()
    .describe("Alertmanager URL, used to silence a machine's alerts during planned actions and sleep."),
  token: secret.optional().describe("Reference to a bearer token for url; needs https."),
  user: user.optional().describe("The user for basic authentication at url."),
  password: secret.optional().describe("Reference to the user's password; needs https."),
  tls: section({
    ca: path.optional().describe("PEM file with the certificate authority that signs Alertmanager's certificate."),
    pin: pin.optional().describe("SHA-256 fingerprint of the only certificate to accept."),
  })
    .prefault({})
    .describe("How to check the certificate; default: a public authority must sign it."),
  match: match.describe("Labels that all alerts of this site have. Other alerts are neither used nor silenced."),
  machineLabels: z
    .array(label)
    .min(1)
    .default(["node", "Hostname", "instance"])
    .describe("Labels that identify the machine. The first one present on the alert is used."),
  alerts: named(/^.{1,200}$/, rule)
    .default({})
    .describe("Rules by alert name: an event name, or a map of event, match and data. The first matching rule is used."),
}).superRefine(({ password, tls, token, url, user }, context) => {
  const refuse = (key: string, message: string, fix: string) =>
    context.addIssue({ code: "custom", message, params: { fix }, path: [key], input: undefined });
  if ((token ?? password ?? tls.ca ?? tls.pin) && !String(url).startsWith("https:"))
    refuse("url", "token, password and tls need https", "Use an https URL, or remove them");
  if (token && password) refuse("token", "token and password cannot be used together", "Keep one of them");
  if (!user !== !password) refuse("user", "user and password must be set together", "Set both user and password");
  if (tls.ca && tls.pin) refuse("tls", "ca and pin cannot be used together", "Keep one of them");
});

/** `webhooks`: the programs that may send signed events, by name. */
export const webhooks = named(
  /^[a-z0-9][a-z0-9.-]{0,62}$/,
  section({
    secret: secret.describe("Reference to the sender's signing secret, at least 24 bytes long."),
    events: z.array(event).min(1).describe("The events that this sender may send."),
  }),
);

/** The keys of `lightsout.yaml` about what other programs report. */
export interface TriggersConfig {
  readonly alertmanager?: z.output<typeof alertmanager> | undefined;
  readonly webhooks?: z.output<typeof webhooks> | undefined;
}

/** Finds the events in rules and webhooks that do not exist or that no other program may send, and rules whose data does not fit. */
export function eventProblems(config: TriggersConfig, events: readonly EventDefinition[]): ConfigFinding[] {
  const hints = new Map(events.filter(({ origin }) => origin === "external").map((one) => [one.type, one]));
  const noHint = (path: ConfigFinding["path"], type: string): ConfigFinding => {
    const choose = `Write ${[...hints.keys()].join(", ")}, or an event of your own functions with origin: "external"`;
    if (events.some((one) => one.type === type)) return { path, message: `External programs may not send ${type}`, fix: choose };
    const near = nearest(type, hints.keys(), 1)[0];
    return { path, message: `${shown(type)} is not a known event`, fix: near ? `Did you mean ${near}?` : choose };
  };
  const ofRules = Object.entries(config.alertmanager?.alerts ?? {}).flatMap(([name, rule]) => {
    const [path, known] = [["alertmanager", "alerts", name], hints.get(rule.event)];
    if (!known) return [noHint(path, rule.event)];
    return dataProblems(rule, known).map((problem) => invalidRule(name, rule.event, problem));
  });
  const ofSenders = Object.entries(config.webhooks ?? {}).flatMap(([name, sender]) =>
    sender.events.flatMap((type, index) => (hints.has(type) ? [] : noHint(["webhooks", name, "events", index], type))),
  );
  return [...ofRules, ...ofSenders];
}

const invalidRule = (name: string, event: string, problem: string): ConfigFinding => ({
  path: ["alertmanager", "alerts", name],
  message: `This rule does not produce a valid ${event}: ${problem}`,
  fix: "Set the event's fields in data; see docs/reference/events.md",
});

/** Finds rules whose data does not fit a schema in another process. A function that is unavailable is reported by itself. */
export async function remoteEventProblems(config: TriggersConfig, events: readonly EventDefinition[]): Promise<ConfigFinding[]> {
  const found: ConfigFinding[] = [];
  for (const [name, rule] of Object.entries(config.alertmanager?.alerts ?? {})) {
    const event = events.find(({ remote, type }) => remote && type === rule.event);
    const problems = event ? await remoteDataProblems(rule, event).catch(() => []) : [];
    found.push(...problems.map((problem) => invalidRule(name, rule.event, problem)));
  }
  return found;
}
