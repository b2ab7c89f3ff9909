import { z } from "zod";
import { type Clock, ignoreDeviceFailure, withinOr } from "#events";
import { senderOf } from "../addresses.ts";
import type { Connection } from "../listen.ts";
import type { Inbox } from "../port.ts";
import type { TelegramApi } from "./api.ts";
import { menu, plain } from "./payloads.ts";

const absent = z.never().optional();
const user = z.object({ id: z.number(), is_bot: z.literal(false), first_name: z.string(), username: z.string().optional() });
const chat = z.object({ id: z.number(), type: z.string(), username: z.string().optional() });
const pressed = z.object({ id: z.string(), from: user, data: z.string(), message: z.object({ chat }) });
/** A person's own words: not forwarded, not made by a bot, and not sent in the name of a group, as anonymous admins do. */
const written = z.object({
  ...{ message_id: z.number(), date: z.number(), text: z.string(), from: user, chat },
  ...{ forward_origin: absent, via_bot: absent, sender_chat: absent },
});
const updates = z.array(
  z.object({ update_id: z.number(), message: written.optional().catch(undefined), callback_query: pressed.optional().catch(undefined) }),
);
const bot = z.object({ username: z.string() });

interface Context {
  readonly api: TelegramApi;
  readonly addresses: ReadonlyMap<string, string>;
  readonly clock: Clock;
  readonly inbox: Inbox;
}

const pollSeconds = 50;
const silenceMs = (pollSeconds + 15) * 1000;
const longestNotice = 200;

/** Returns what `keepListening` calls to fetch updates. Telegram delivers an update until a later request names a higher offset. */
export function longPoll(context: Context): (connection: Connection) => Promise<void> {
  const { api } = context;
  let offset: number | undefined;
  return async ({ answer, expectWithin, ready, signal }) => {
    const { username } = api.read(await api.call("getMe", {}, signal), bot);
    await api.call("setMyCommands", { commands: menu(context.inbox.ownCommands) }, signal);
    for (let timeout = 0; ; timeout = pollSeconds) {
      expectWithin(silenceMs);
      const wanted = { offset, timeout, allowed_updates: ["message", "callback_query"] };
      const batch = api.read(await api.call("getUpdates", wanted, signal, silenceMs), updates);
      if (timeout === 0) ready();
      // After a week without updates, their numbers restart at a random value. So a confirmed offset is not kept.
      offset = undefined;
      for (const { callback_query: press, message, update_id: id } of batch) {
        signal.throwIfAborted();
        offset = id + 1;
        if (press) void answer((stopped) => answerPress(context, press, stopped));
        const reply = message && (await replyTo(context, message, username));
        if (reply) void answer((stopped) => api.call("sendMessage", reply, stopped));
      }
    }
  };
}

function whoIs({ addresses }: Context, from: z.output<typeof user>, at: z.output<typeof chat>) {
  // Everybody can press the buttons in a group with a public name.
  const channel = at.type.endsWith("group") && at.username === undefined ? String(at.id) : undefined;
  return senderOf(addresses, { user: String(from.id), name: from.username ?? from.first_name, channel });
}

async function answerPress(context: Context, { data, from, id, message }: z.output<typeof pressed>, signal: AbortSignal) {
  const { api, clock, inbox } = context;
  const reply = inbox.press(whoIs(context, from, message.chat), data);
  const early = await withinOr(clock, 2000, reply, undefined);
  const text = early && early.length <= longestNotice ? early : undefined;
  const notice = await api.call("answerCallbackQuery", { callback_query_id: id, text }, signal).catch(ignoreDeviceFailure);
  if (text && notice?.status === 200) return;
  await api.call("sendMessage", { chat_id: message.chat.id, ...plain(await reply), disable_notification: true }, signal);
}

async function replyTo(context: Context, message: z.output<typeof written>, botName: string) {
  const [, slash, word, to = botName, rest] = /^(\/?)(\w+)(?:@(\w+))?(.*)$/s.exec(message.text.trim()) ?? [];
  if (!word || to.toLowerCase() !== botName.toLowerCase() || (!slash && message.chat.type !== "private")) return undefined;
  const reply = await context.inbox.command(whoIs(context, message.from, message.chat), {
    text: word === "start" ? "help" : `${word}${rest}`,
    id: `${message.chat.id}-${message.message_id}`,
    ageMs: Math.max(0, context.clock.now() - message.date * 1000),
  });
  const quoted = { message_id: message.message_id, allow_sending_without_reply: true };
  return { chat_id: message.chat.id, ...plain(reply), reply_parameters: quoted, disable_notification: true };
}
