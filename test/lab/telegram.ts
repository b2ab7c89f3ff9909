import type { ServerResponse } from "node:http";
import type { Update } from "grammy/types";
import { z } from "zod";
import { type Clock, systemClock } from "#events";
import { type Actor, createRecords, type LabMessenger } from "./messenger.ts";
import { respond, startWebService, type WebAnswer } from "./web-service.ts";

const key = z.object({
  text: z.string().min(1),
  callback_data: z
    .string()
    .refine((data) => Buffer.byteLength(data) <= 64)
    .optional(),
  url: z.url({ hostname: /\./ }).optional(),
});
const content = z.object({
  chat_id: z.coerce.string(),
  message_id: z.int().optional(),
  text: z.string().min(1).max(4096),
  entities: z.array(z.object({ type: z.literal("code"), offset: z.int(), length: z.int() })).default([]),
  disable_notification: z.boolean().default(false),
  reply_markup: z.object({ inline_keyboard: z.array(z.array(key).max(8)) }).optional(),
});
const poll = z.object({ offset: z.int().default(0), timeout: z.int().default(0) });
const notice = z.object({ callback_query_id: z.string(), text: z.string().max(200).optional() });
const menu = z.object({
  commands: z.array(z.object({ command: z.string().regex(/^[a-z0-9_]{1,32}$/), description: z.string().max(256) })),
});

const ok = (result: unknown): WebAnswer => [200, { ok: true, result }];
const refusal = (code: number, description: string): WebAnswer => [code, { ok: false, error_code: code, description }];

function seen({ chat_id: to, disable_notification: silent, entities, reply_markup: markup, text }: z.output<typeof content>) {
  const isCode = (at: number) => entities.some(({ length, offset }) => at >= offset && at < offset + length);
  const buttons = (markup?.inline_keyboard ?? []).flat().map((one) => ({ label: one.text, nonce: one.callback_data }));
  return { to, silent, buttons, text: text.replace(/(?<=^|\s)[@/]\w+/g, (found, at) => (isCode(at) ? found : "‹markup›")) };
}

/** Starts a simulated Bot API with the bot `@lab_bot`. */
export async function startTelegram(token: string, clock: Clock = systemClock): Promise<LabMessenger> {
  const { acknowledged, messages, replies } = createRecords();
  let updates: Update[] = [];
  let waiting: ServerResponse | undefined;
  let last = 0;
  const endPoll = (answer: WebAnswer) => {
    if (waiting) respond(waiting, answer);
    waiting = undefined;
  };
  const methods: Record<string, (body: unknown, response: ServerResponse) => WebAnswer | undefined> = {
    getMe: () => ok({ id: 1, is_bot: true, first_name: "Lab", username: "lab_bot" }),
    deleteWebhook: () => ok(true),
    setMyCommands: (body) => menu.parse(body) && ok(true),
    getUpdates(body, response) {
      const { offset, timeout } = poll.parse(body);
      endPoll(refusal(409, "Conflict: terminated by other getUpdates request; make sure that only one bot instance is running"));
      updates = updates.filter((update) => update.update_id >= offset);
      if (updates.length > 0 || timeout === 0) return ok(updates.slice(0, 100));
      waiting = response;
      response.setTimeout(timeout * 1000, () => endPoll(ok([])));
      return undefined;
    },
    sendMessage(body) {
      const given = content.parse(body);
      messages.set(String(++last), seen(given));
      if (!given.reply_markup) replies.push(seen(given).text);
      return ok({ message_id: last, chat: { id: Number(given.chat_id) }, text: given.text });
    },
    editMessageText(body) {
      const given = content.parse(body);
      const before = messages.get(String(given.message_id));
      if (before?.to !== given.chat_id) return refusal(400, "Bad Request: message to edit not found");
      const after = { ...seen(given), silent: before.silent };
      if (JSON.stringify(after) === JSON.stringify(before)) return refusal(400, "Bad Request: message is not modified");
      messages.set(String(given.message_id), after);
      return ok({ message_id: given.message_id, text: given.text });
    },
    answerCallbackQuery(body) {
      const { callback_query_id: id, text } = notice.parse(body);
      acknowledged.add(id);
      if (text) replies.push(text);
      return ok(true);
    },
  };
  const web = await startWebService(({ body, url }, response) => {
    const [, bot, name = ""] = url.pathname.split("/");
    if (bot !== `bot${token}`) return refusal(401, "Unauthorized");
    const method = methods[name];
    return method ? method(JSON.parse(body || "{}"), response) : refusal(404, "Not Found");
  });
  const deliver = (update: Omit<Update, "update_id">) => {
    updates.push({ update_id: ++last, ...update });
    endPoll(ok(updates));
  };
  const messageBy = ({ channel, user }: Actor) => ({
    message_id: ++last,
    date: Math.floor(clock.now() / 1000),
    from: { id: Number(user), is_bot: false, first_name: `name-${user}` },
    chat: channel
      ? { id: Number(channel), type: "supergroup" as const, title: "Ops" }
      : { id: Number(user), type: "private" as const, first_name: `name-${user}` },
  });
  return {
    ...{ ...web, acknowledged, messages, replies },
    press(by, data, more) {
      const { from, ...message } = messageBy(by);
      deliver({ callback_query: { id: String(last), chat_instance: "1", from, message, data, ...more } });
    },
    write(by, text, more) {
      const entities = [{ type: "bot_command" as const, offset: 0, length: 1 + text.search(/ |$/) }];
      deliver({ message: { ...messageBy(by), text: `/${text}`, entities, ...more } });
    },
  };
}
