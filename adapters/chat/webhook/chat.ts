import { randomUUID } from "node:crypto";
import type { Secret } from "../../values.ts";
import { signWebhook } from "../../webhook-signature.ts";
import { perPerson } from "../addresses.ts";
import type { Chat, Message } from "../port.ts";
import { chatError, createClient } from "../request.ts";
import type { ChatOptions } from "../service.ts";

interface Address {
  readonly url: Secret;
  readonly secret: Secret;
  readonly ca?: Secret | undefined;
}

/** Creates the sender of webhooks. Nothing comes back this way, so they contain no nonce. */
export function createWebhook({ addresses, clock, site }: ChatOptions<Address>): Chat {
  const postTo = perPerson(addresses, (person, { ca, secret, url }) => {
    const key = `people.${person}.webhook`;
    if (!/^https?:\/\/[^/@]+\//.test(URL.parse(url.reveal())?.href ?? ""))
      throw chatError(`${key}.url must be a URL without a user name or password`, "Use a URL such as https://hooks.example/lightsout");
    const client = createClient({ name: "The webhook", key, clock, ca, secrets: [] });
    return async (type: string, delivery: string, message: Message, signal: AbortSignal) => {
      const { help, id, lines, machines, over, severity, text, url: page } = message;
      const now = clock.now();
      const data = { id, site, person, severity, over, text, lines, machines, url: page, help };
      const body = JSON.stringify({ type, timestamp: new Date(now).toISOString(), data });
      const { status } = await client.call({ url: url.reveal(), headers: signWebhook(secret, { id: delivery, now, body }), body }, signal);
      // The answer is not quoted, because it may repeat any part of the URL.
      if (status >= 300) throw client.refused({ status, text: "" });
    };
  });
  return {
    kind: "webhook",
    people: [...addresses.keys()],
    async check(person) {
      postTo(person);
      return "its URL is valid, and was not called";
    },
    async send(person, message, signal) {
      await postTo(person)("message.sent", message.id, message, signal);
      return message.id;
    },
    async edit(person, _, message, signal) {
      // Receivers drop an id that they know, and a message may return to an earlier text.
      await postTo(person)("message.edited", randomUUID(), message, signal);
      return true;
    },
  };
}
