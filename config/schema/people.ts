import { z } from "zod";
import { services } from "#adapters/chat/services.ts";
import { duration } from "#adapters/quantities.ts";
import { choice, named, secret, section, text } from "#adapters/values.ts";
import { nearest } from "#events";

const addresses = Object.fromEntries(Object.entries(services).map(([kind, { address }]) => [kind, optional(address)]));
const accounts = Object.fromEntries(
  Object.entries(services).flatMap(([kind, { account }]) => (account ? [[kind, optional(account)]] : [])),
);

function optional(reader: z.ZodType): z.ZodType {
  return reader.optional().describe(reader.description ?? "");
}

/** `people`: who is told, and whose answer counts. */
export const people = named(
  /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/,
  section({
    role: choice(["viewer", "operator", "admin"])
      .prefault("viewer")
      .describe("The person's role, with the same permissions as a token of that role."),
    subject: text("the subject of a single sign-on")
      .optional()
      .describe("The person's sub claim at http.signOn.issuer. With it, they sign on under this name and can be a second approver."),
    ...addresses,
  }).transform(({ role, subject, ...rest }) => ({
    role,
    ...(subject !== undefined && { subject }),
    addresses: rest as Readonly<Record<string, unknown>>,
  })),
);

const names = z.array(text("a name from people")).optional();

/** `notify`: who is told what, and the accounts at the services. */
export const notify = section({
  urgent: names.describe("People to notify immediately, in order, until someone responds; default: the normal list, or else all people."),
  normal: names.describe("People to notify about problems that can wait until quiet hours end; default: the first person in urgent."),
  news: names.describe("People who receive a daily digest and reports of recoveries; by default, only the reports go to the normal list."),
  escalateAfter: duration("24h")
    .prefault("15m")
    .describe("How long to wait for a response to an urgent notification before notifying the next person."),
  heartbeat: secret
    .optional()
    .describe("Reference to an Uptime Kuma or healthchecks.io push URL. Lightsout calls it as long as it can send notifications."),
  ...accounts,
}).transform(({ escalateAfter, heartbeat, news, normal, urgent, ...rest }) => ({
  ...{ urgent, normal, news, escalateAfter, heartbeat },
  accounts: rest as Readonly<Record<string, unknown>>,
}));

export type PeopleConfig = z.output<typeof people>;
export type NotifyConfig = z.output<typeof notify>;

/** The names of those who have an address. */
export const reachable = (all: PeopleConfig): string[] =>
  Object.entries(all).flatMap(([name, person]) => (Object.values(person.addresses).some((one) => one !== undefined) ? [name] : []));

/** The lists of `notify` with their defaults. */
export function notifyLists(all: PeopleConfig, told: NotifyConfig): Readonly<Record<"urgent" | "normal" | "news", readonly string[]>> {
  const urgent = told.urgent ?? told.normal ?? reachable(all);
  return { urgent, normal: told.normal ?? urgent.slice(0, 1), news: told.news ?? [] };
}

type Report = (at: readonly (string | number)[], message: string, fix: string) => void;

/** Reports mistakes that would keep a person from getting messages, or would let one person answer as another. */
export function checkPeople(all: PeopleConfig, told: NotifyConfig, report: Report): void {
  checkLists(all, told, report);
  checkAddresses(all, told, report);
  checkSubjects(all, report);
}

function checkSubjects(all: PeopleConfig, report: Report): void {
  const owners = new Map<string, string>();
  for (const [name, { subject }] of Object.entries(all)) {
    if (subject === undefined) continue;
    const other = owners.get(subject);
    if (other) report(["people", name, "subject"], `${other} has the same subject`, "Copy each person's subject from `lightsout sessions`");
    owners.set(subject, name);
  }
}

function checkLists(all: PeopleConfig, told: NotifyConfig, report: Report): void {
  const known = reachable(all);
  for (const list of ["urgent", "normal", "news"] as const) {
    for (const [index, name] of (told[list] ?? []).entries()) {
      if (known.includes(name)) continue;
      const at = ["notify", list, index];
      const [near] = nearest(name, known, 1);
      if (Object.hasOwn(all, name)) report(at, `${name} has no address`, `Give people.${name} one of: ${Object.keys(services).join(", ")}`);
      else report(at, "Nobody in people has this name", near ? `Did you mean ${near}?` : "Add the person to people");
    }
  }
}

function checkAddresses(all: PeopleConfig, told: NotifyConfig, report: Report): void {
  for (const [kind, { account, identify }] of Object.entries(services)) {
    const owners = new Map<string | undefined, string>();
    for (const [name, person] of Object.entries(all)) {
      const address = person.addresses[kind];
      if (address === undefined) continue;
      const at = ["people", name, kind];
      if (told.accounts[kind] === undefined && account?.safeParse(undefined).success === false)
        report(at, `notify.${kind} is missing`, `Set notify.${kind}: ${account.description}`);
      const other = identify && owners.get(identify(address));
      if (other)
        report(at, `${other} has the same address`, "Give each person a unique address, because the address identifies who responded");
      owners.set(identify?.(address), name);
    }
  }
}
