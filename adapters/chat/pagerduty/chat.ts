import { z } from "zod";
import { cut } from "#events";
import type { Secret } from "../../values.ts";
import { perPerson } from "../addresses.ts";
import type { Chat, Message } from "../port.ts";
import { createClient } from "../request.ts";
import type { ChatOptions } from "../service.ts";
import { alertSeverities, bodyOf } from "../text.ts";

const accepted = z.object({ status: z.literal("success") });

/** Creates the client of PagerDuty. A message is one alert, which is resolved when its cause ends. */
export function createPagerDuty({ addresses, clock, site }: ChatOptions<{ readonly key: Secret; readonly api: string }>): Chat {
  const enqueueFor = perPerson(addresses, (person, { api, key }) => {
    const client = createClient({ name: "PagerDuty", key: `people.${person}.pagerduty`, clock, secrets: [key.reveal()] });
    return async (message: Message, signal: AbortSignal) => {
      const event = message.over ? { event_action: "resolve" } : triggerOf(site, message);
      const body = { routing_key: key.reveal(), dedup_key: message.id, ...event };
      client.read(await client.call({ url: `${api}/v2/enqueue`, body }, signal), accepted);
    };
  });
  return {
    kind: "pagerduty",
    people: [...addresses.keys()],
    pages: true,
    async send(person, message, signal) {
      await enqueueFor(person)(message, signal);
      return message.id;
    },
    async edit(person, _, message, signal) {
      // Another trigger would page again if a person has resolved the alert.
      if (message.over) await enqueueFor(person)(message, signal);
      return true;
    },
  };
}

const triggerOf = (site: string, message: Message) => ({
  event_action: "trigger",
  client: "Lightsout",
  links: message.url ? [{ href: message.url, text: "Open in Lightsout" }] : [],
  payload: {
    summary: cut(`${site}: ${message.text}`, 1024),
    source: site,
    severity: alertSeverities[message.severity],
    custom_details: { description: bodyOf(message), machines: cut(message.machines.join(", "), 4000) },
  },
});
