import { z } from "zod";
import { addressOf } from "../addresses.ts";
import { keepListening } from "../listen.ts";
import type { Chat } from "../port.ts";
import type { ChatOptions } from "../service.ts";
import { createApi, type TelegramAccount } from "./api.ts";
import { longPoll } from "./listen.ts";
import { contentOf } from "./payloads.ts";

const sent = z.object({ message_id: z.number() });

/** Creates the client of Telegram. */
export function createTelegram({ account, addresses, clock, site }: ChatOptions<string, TelegramAccount>): Chat {
  const api = createApi(account, clock);
  return {
    kind: "telegram",
    people: [...addresses.keys()],
    async send(person, message, signal) {
      const chat = addressOf(addresses, person);
      const body = { chat_id: chat, ...contentOf(site, message), disable_notification: message.severity === "news" };
      return `${chat}/${api.read(await api.call("sendMessage", body, signal), sent).message_id}`;
    },
    async edit(person, reference, message, signal) {
      const [chat, id] = reference.split("/");
      if (chat !== addressOf(addresses, person)) return false;
      const answer = await api.call("editMessageText", { chat_id: chat, message_id: Number(id), ...contentOf(site, message) }, signal);
      const refusal = answer.status === 400 ? answer.text : "";
      if (/message to edit not found|message can't be edited|MESSAGE_ID_INVALID/.test(refusal)) return false;
      if (!refusal.includes("message is not modified")) api.read(answer, sent);
      return true;
    },
    listen: (inbox) =>
      keepListening({ name: "Telegram", clock, trouble: (why) => inbox.trouble(why) }, longPoll({ api, addresses, clock, inbox })),
  };
}
