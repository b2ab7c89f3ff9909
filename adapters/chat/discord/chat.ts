import { addressOf } from "../addresses.ts";
import { keepListening } from "../listen.ts";
import type { Chat } from "../port.ts";
import type { ChatOptions } from "../service.ts";
import { createApi, type DiscordAccount, withId } from "./api.ts";
import { gateway, readApplication } from "./gateway.ts";
import { answerInteraction } from "./interaction.ts";
import { contentOf, flags } from "./payloads.ts";

/** Creates the client of Discord. */
export function createDiscord({ account, addresses, clock, site }: ChatOptions<string, DiscordAccount>): Chat {
  const api = createApi(account, clock);
  const channels = new Map<string, string>();
  // The ids of users and channels look alike.
  const findChannel = async (id: string, signal: AbortSignal) => {
    const found = await api.call("GET", `/channels/${id}`, undefined, signal);
    return api.read(found.status === 404 ? await api.call("POST", "/users/@me/channels", { recipient_id: id }, signal) : found, withId).id;
  };
  const messagesOf = async (person: string, signal: AbortSignal) => {
    const channel = channels.get(person) ?? (await findChannel(addressOf(addresses, person), signal));
    channels.set(person, channel);
    return `/channels/${channel}/messages`;
  };
  return {
    kind: "discord",
    people: [...addresses.keys()],
    async check(person, signal) {
      await readApplication(api, signal);
      await messagesOf(person, signal);
      return "the token works, and the bot can find the user or channel";
    },
    async send(person, message, signal) {
      const once = { nonce: message.id, enforce_nonce: true };
      const body = { ...contentOf(site, message), ...once, flags: message.severity === "news" ? flags.silent : 0 };
      return api.read(await api.call("POST", await messagesOf(person, signal), body, signal), withId).id;
    },
    async edit(person, reference, message, signal) {
      const answer = await api.call("PATCH", `${await messagesOf(person, signal)}/${reference}`, contentOf(site, message), signal);
      if (answer.status === 404) return false;
      api.read(answer, withId);
      return true;
    },
    listen: (inbox) =>
      keepListening(
        { name: "Discord", clock, trouble: (why) => inbox.trouble(why) },
        gateway({ api, clock, token: account.token, ownCommands: inbox.ownCommands }, (event, signal) =>
          answerInteraction({ api, addresses, inbox }, event, signal),
        ),
      ),
  };
}
