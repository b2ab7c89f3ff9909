import { REST } from "@discordjs/rest";
import { WebSocketManager, WebSocketShardEvents } from "@discordjs/ws";
import { SocketModeClient } from "@slack/socket-mode";
import { type KnownBlock, WebClient } from "@slack/web-api";
import {
  type APIInteraction,
  type APIMessage,
  GatewayDispatchEvents,
  InteractionResponseType,
  InteractionType,
  MessageFlags,
  type RESTPostAPIChannelMessageJSONBody,
  type RESTPostAPIChatInputApplicationCommandsJSONBody,
  Routes,
} from "discord-api-types/v10";
import { Bot } from "grammy";
import { expect, onTestFinished, test } from "vitest";
import * as discord from "#adapters/chat/discord/payloads.ts";
import * as slack from "#adapters/chat/slack/payloads.ts";
import * as telegram from "#adapters/chat/telegram/payloads.ts";
import { discordRig, slackRig, telegramRig } from "#test/adapters/chat/rigs.ts";
import { ended, handClock, question, token } from "#test/contracts/chat/rig.ts";
import { eventually } from "#test/eventually.ts";

// The services' usual clients drive our simulators. They send our payloads, so their types check these.

const message = question();
const over = [{ text: expect.stringContaining("back in service"), buttons: [] }];

test("grammY sends, edits and polls on the simulated Telegram", async () => {
  const { ids, press, replies, seen, web, write } = await telegramRig(handClock());
  const client = { apiRoot: web.url };
  await expect(new Bot("wrong", { client }).api.getMe()).rejects.toMatchObject({ error_code: 401 });
  const bot = new Bot(token, { client });
  bot.callbackQuery("no.1", (context) => context.answerCallbackQuery(`refused by ${context.from.id}`));
  bot.command("why", (context) => context.reply(`about ${context.match}`));
  await bot.api.setMyCommands(telegram.menu());
  const { message_id } = await bot.api.raw.sendMessage({ chat_id: ids.sam, ...telegram.contentOf("closet", message) });
  press("Refuse");
  await bot.api.raw.editMessageText({ chat_id: ids.sam, message_id, ...telegram.contentOf("closet", ended(message)) });
  expect(seen()).toMatchObject(over);
  const polling = bot.start();
  onTestFinished(() => bot.stop().then(() => polling));
  write("why gpu-1");
  await eventually(() => expect(replies()).toEqual([`refused by ${ids.sam}`, "about gpu-1"]));
});

test("discord.js sends, edits, resumes and answers on the simulated Discord", async () => {
  const { ids, replies, web } = await discordRig(handClock());
  const rest = new REST({ api: web.url }).setToken(token);
  const command: RESTPostAPIChatInputApplicationCommandsJSONBody = discord.slashCommand();
  const body: RESTPostAPIChannelMessageJSONBody = discord.contentOf("closet", message);
  expect(discord.flags).toEqual({ onlyForSender: MessageFlags.Ephemeral, silent: MessageFlags.SuppressNotifications });
  await rest.post(Routes.applicationCommands("42"), { body: command });
  const { id } = (await rest.post(Routes.channelMessages(ids.team), { body })) as APIMessage;
  await rest.patch(Routes.channelMessage(ids.team, id), { body: discord.contentOf("closet", ended(message)) });
  expect([...web.messages.values()]).toMatchObject(over);

  const manager = new WebSocketManager({ token, intents: 0, rest });
  onTestFinished(() => manager.destroy());
  const arrives = Promise.withResolvers<APIInteraction>();
  manager.on(WebSocketShardEvents.Dispatch, (event) => event.t === GatewayDispatchEvents.InteractionCreate && arrives.resolve(event.d));
  await manager.connect();
  web.gateway.askToReconnect();
  await eventually(() => expect(web.gateway.logins).toEqual(["identify", "resume"]));
  web.press({ user: ids.kim, channel: ids.team }, "no.1");
  const press = await arrives.promise;
  expect([press.type, press.member?.user.id]).toEqual([InteractionType.MessageComponent, ids.kim]);
  const type = InteractionResponseType.DeferredChannelMessageWithSource;
  await rest.post(Routes.interactionCallback(press.id, press.token), { body: { type }, auth: false });
  await rest.patch(Routes.webhookMessage(press.application_id, press.token), { body: discord.plain("Refused"), auth: false });
  expect(replies()).toEqual(["Refused"]);
});

test("Slack's clients send, edit, read pages and acknowledge on the simulated Slack", async () => {
  const { ids, press, seen, web, write } = await slackRig(handClock());
  const clientOptions = { slackApiUrl: `${web.url}/` };
  await expect(new WebClient("wrong", clientOptions).auth.test()).rejects.toThrow("invalid_auth");
  const client = new WebClient(`xoxb-${token}`, clientOptions);
  const content = slack.contentOf("closet", message) satisfies { blocks: KnownBlock[] };
  const { channel = "", ts = "" } = await client.chat.postMessage({ channel: ids.sam, ...content });
  expect(await Array.fromAsync(client.paginate("users.conversations"))).toHaveLength(2);

  const socket = new SocketModeClient({ appToken: `xapp-${token}`, clientOptions, clientPingTimeout: 60_000 });
  onTestFinished(() => socket.disconnect());
  const bodies: unknown[] = [];
  for (const type of ["interactive", "slash_commands"]) socket.on(type, ({ ack, body }) => bodies.push(body) && ack());
  await socket.start();
  press("Refuse");
  write("status");
  await eventually(() => expect(web.acknowledged.size).toBe(2));
  expect(bodies).toMatchObject([{ actions: [{ value: "no.1" }] }, { command: "/lightsout", text: "status" }]);
  await client.chat.update({ channel, ts, ...slack.contentOf("closet", ended(message)) });
  expect(seen()).toMatchObject(over);
});
