import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import type { UsersInfoResponse } from "@slack/web-api";
import { type WebSocket, WebSocketServer } from "ws";
import { parse } from "yaml";
import { z } from "zod";
import { createRecords, type LabMessenger } from "./messenger.ts";
import { startWebService } from "./web-service.ts";

const button = z.object({
  ...{ type: z.literal("button"), action_id: z.string().max(255), value: z.string().max(2000).optional() },
  text: z.object({ type: z.literal("plain_text"), text: z.string().min(1).max(75) }),
});
const span = z.union([
  z.object({ type: z.literal("text"), text: z.string().min(1) }).transform(({ text }) => text),
  z.object({ type: z.literal("link"), url: z.url() }).transform(({ url }) => url),
]);
const buttons = z
  .array(button)
  .min(1)
  .max(25)
  .refine((all) => new Set(all.map((one) => one.action_id)).size === all.length);
const paragraph = z.object({ type: z.literal("rich_text_section"), elements: z.array(span) });
const block = z.discriminatedUnion("type", [
  z.object({ type: z.literal("rich_text"), elements: z.tuple([paragraph]) }),
  z.object({ type: z.literal("actions"), elements: buttons }),
]);
const reply = z.object({ text: z.string(), mrkdwn: z.boolean().default(true), replace_original: z.literal(false) });

// The simulated app is installed from the manifest that users get.
const manifest = parse(readFileSync(new URL("../../deploy/slack/manifest.yaml", import.meta.url), "utf8"));
const scopes: Readonly<Record<string, readonly string[]>> = {
  "chat.postMessage": ["chat:write"],
  "chat.update": ["chat:write"],
  "users.info": ["users:read"],
  "users.conversations": ["channels:read", "groups:read"],
  "conversations.members": ["channels:read", "groups:read"],
};

type Fields = Readonly<Record<string, string>>;
const refusal = (error: string) => ({ ok: false, error });
const rendered = (text: string, mrkdwn: boolean) =>
  text
    .replace(mrkdwn ? /<.*?>|[*_~`]/g : /<.*?>/g, "‹markup›")
    .replace(/&(lt|gt|amp);/g, (_, name: "lt") => ({ lt: "<", gt: ">", amp: "&" })[name]);

function seen(to: string, fields: Fields) {
  const blocks = z
    .array(block)
    .max(50)
    .parse(JSON.parse(fields.blocks ?? "[]"));
  const mentions = /<[!@]/.test(z.string().max(4000).parse(fields.text)) ? "‹markup›" : "";
  const text = blocks.flatMap((one) => (one.type === "rich_text" ? one.elements[0].elements : [])).join("") + mentions;
  const all = blocks.flatMap((one) => (one.type === "actions" ? one.elements : []));
  return { to, text, silent: false, buttons: all.map((one) => ({ label: one.text.text, nonce: one.value })) };
}

/** Slack may return fewer items than were asked for. This returns one. */
function page(key: string, items: readonly unknown[], { cursor = "0" }: Fields) {
  const next = Number(cursor) + 1;
  return { [key]: items.slice(next - 1, next), response_metadata: { next_cursor: next < items.length ? String(next) : "" } };
}

/** Starts a simulated Slack workspace `T1`, in which the bot is a member of `channels`. */
export async function startSlack(
  tokens: { app: string; bot: string },
  channels: readonly { id: string; name: string; members: string[] }[],
) {
  const { acknowledged, messages, replies } = createRecords();
  /** How users differ from a full member. */
  const profiles = new Map<string, UsersInfoResponse["user"]>();
  const tickets = new Set<string>();
  let socket: WebSocket | undefined;
  let last = 0;
  const methods: Record<string, (fields: Fields) => object> = {
    "apps.connections.open"() {
      const path = `/link/?ticket=${randomUUID()}`;
      tickets.add(path);
      return { url: web.url.replace("http", "ws") + path };
    },
    "auth.test": () => ({ team_id: "T1" }),
    "users.info": ({ user = "" }) => ({ user: { id: user, team_id: "T1", ...profiles.get(user) } }),
    "users.conversations": (fields) => page("channels", channels, fields),
    "conversations.members": (fields) => page("members", channels.find(({ id }) => id === fields.channel)?.members ?? [], fields),
    "chat.postMessage"({ channel = "", ...fields }) {
      if (!channel.startsWith("U") && !channels.some(({ id }) => id === channel)) return refusal("channel_not_found");
      const ts = `${1_800_000_000 + ++last}.000100`;
      messages.set(ts, seen(channel, fields));
      return { channel: channel.replace(/^U/, "D"), ts };
    },
    "chat.update"({ channel, ts = "", ...fields }) {
      const to = messages.get(ts)?.to;
      if (!to || to.replace(/^U/, "D") !== channel) return refusal("message_not_found");
      messages.set(ts, seen(to, fields));
      return { channel, ts };
    },
  };
  const web = await startWebService(({ body, headers, url }) => {
    const name = url.pathname.slice(1);
    if (name === "response") {
      const { mrkdwn, text } = reply.parse(JSON.parse(body));
      replies.push(rendered(text, mrkdwn));
      return [200, { ok: true }];
    }
    if (headers.authorization !== `Bearer ${name.startsWith("apps.") ? tokens.app : tokens.bot}`) return [200, refusal("invalid_auth")];
    if (scopes[name]?.some((scope) => !manifest.oauth_config.scopes.bot.includes(scope))) return [200, refusal("missing_scope")];
    return [200, { ok: true, ...(methods[name]?.(Object.fromEntries(new URLSearchParams(body))) ?? refusal("unknown_method")) }];
  });
  const send = (frame: object) => socket?.send(JSON.stringify(frame));
  new WebSocketServer({ server: web.server }).on("connection", (opened, { url = "" }) => {
    if (!tickets.delete(url)) return opened.terminate();
    socket = opened.on("message", (data) => acknowledged.add(JSON.parse(String(data)).envelope_id));
    send({ type: "hello", num_connections: 1 });
  });
  const deliver = (type: string, event: object) => {
    const payload = { trigger_id: randomUUID(), response_url: `${web.url}/response`, ...event };
    send({ type, envelope_id: randomUUID(), accepts_response_payload: type === "slash_commands", payload });
  };
  const messenger: LabMessenger = {
    ...{ ...web, acknowledged, messages, replies },
    press({ user, channel = user.replace("U", "D") }, value, more) {
      const by = { user: { id: user, username: `name-${user}` }, channel: { id: channel } };
      deliver("interactive", { type: "block_actions", ...by, actions: [{ type: "button", action_id: "a", value }], ...more });
    },
    write({ user, channel = user.replace("U", "D") }, text, more) {
      const by = { user_id: user, user_name: `name-${user}`, channel_id: channel };
      deliver("slash_commands", {
        command: manifest.features.slash_commands[0].command,
        ...by,
        text: text.replaceAll("&", "&amp;"),
        ...more,
      });
    },
  };
  return { ...messenger, profiles, disconnect: (reason: string) => send({ type: "disconnect", reason }) };
}
