import { z } from "zod";
import { type Clock, systemClock } from "#events";
import { addGateway } from "./discord-gateway.ts";
import { type Actor, createRecords, type LabMessenger } from "./messenger.ts";
import { startWebService, type WebAnswer } from "./web-service.ts";

const button = z
  .object({
    ...{ type: z.literal(2), style: z.int().min(1).max(5), label: z.string().max(80) },
    ...{ custom_id: z.string().max(100).optional(), url: z.url({ hostname: /\./ }).max(512).optional() },
  })
  .refine((one) => (one.style === 5 ? one.url && !one.custom_id : one.custom_id && !one.url));
const content = z.object({
  content: z.string().max(2000).default(""),
  embeds: z.array(z.object({ description: z.string().max(4096) })).default([]),
  components: z
    .array(z.object({ type: z.literal(1), components: z.array(button).min(1).max(5) }))
    .max(5)
    .optional(),
  allowed_mentions: z.object({ parse: z.array(z.string()) }).default({ parse: ["everyone"] }),
  flags: z.int().default(0),
  nonce: z.string().max(25).optional(),
  enforce_nonce: z.boolean().optional(),
});
const named = z.object({ name: z.string().regex(/^[a-z0-9_-]{1,32}$/), description: z.string().min(1).max(100) });
const command = named.extend({ options: z.array(named.extend({ type: z.literal(1), options: z.array(named) })).max(25) });

const refusal = (status: number, code: number, message: string): WebAnswer => [status, { code, message }];

function textOf(given: z.output<typeof content>): string {
  const text = [given.content, ...given.embeds.map((embed) => embed.description)]
    .join("")
    .replace(/\\([^\w\s]|_)|<(https?:[^>]+)>|[*_~`|[]|<[@#]|^[#>-] /gm, (_, escaped, link) => escaped ?? link ?? "‹markup›");
  return given.allowed_mentions.parse.includes("everyone") ? text.replace(/@everyone|@here/g, "‹markup›") : text;
}

const buttonsOf = ({ components }: z.output<typeof content>) =>
  components?.flatMap((row) => row.components.map((one) => ({ label: one.label, nonce: one.custom_id })));

/** Starts a simulated Discord with one server. Every id that is not one of `channels` is a user's. */
export async function startDiscord(token: string, channels: readonly string[], clock: Clock = systemClock) {
  const { acknowledged, messages, replies } = createRecords();
  const readers = new Map(channels.map((id) => [id, id]));
  const nonces = new Map<string | undefined, string>();
  const interactions = new Map<string, number>();
  let registered: z.output<typeof command> | undefined;
  let last = 1_400_000_000_000_000_000n;
  const routes: Record<string, (body: unknown, ...ids: string[]) => WebAnswer> = {
    "GET /applications/@me": () => [200, { id: "42", interactions_endpoint_url: null }],
    "GET /gateway/bot"() {
      const limit = { total: 1000, remaining: 1000 - gateway.logins.length, reset_after: 86_400_000, max_concurrency: 1 };
      return [200, { url: gateway.url, shards: 1, session_start_limit: limit }];
    },
    "POST /applications/#/commands"(body) {
      registered = command.parse(body);
      return [201, { id: "1", ...registered }];
    },
    "GET /channels/#": (_, id) => (readers.has(id) ? [200, { id }] : refusal(404, 10003, "Unknown Channel")),
    "POST /users/@me/channels"(body) {
      const { recipient_id: user } = z.object({ recipient_id: z.string() }).parse(body);
      readers.set(`9${user}`, user);
      return [200, { id: `9${user}`, type: 1 }];
    },
    "POST /channels/#/messages"(body, channel) {
      const [given, to] = [content.parse(body), readers.get(channel)];
      if (!to) return refusal(404, 10003, "Unknown Channel");
      if (given.enforce_nonce && nonces.has(given.nonce)) return [200, { id: nonces.get(given.nonce) }];
      const id = String(++last);
      nonces.set(given.nonce, id);
      messages.set(id, { to, text: textOf(given), silent: (given.flags & 4096) > 0, buttons: buttonsOf(given) ?? [] });
      return [200, { id, channel_id: channel }];
    },
    "PATCH /channels/#/messages/#"(body, channel, id) {
      const [given, before] = [content.parse(body), messages.get(id)];
      if (!before || before.to !== readers.get(channel)) return refusal(404, 10008, "Unknown Message");
      messages.set(id, { ...before, text: textOf(given), buttons: buttonsOf(given) ?? before.buttons });
      return [200, { id }];
    },
    "POST /interactions/#/token-#/callback"(body, id) {
      z.object({ type: z.literal(5) }).parse(body);
      if (acknowledged.has(id)) return refusal(400, 40060, "Interaction has already been acknowledged.");
      if (clock.now() - (interactions.get(id) ?? 0) > 3000) return refusal(404, 10062, "Unknown interaction");
      acknowledged.add(id);
      return [204];
    },
    "PATCH /webhooks/#/token-#/messages/@original"(body, _, id) {
      if (!acknowledged.has(id)) return refusal(404, 10015, "Unknown Webhook");
      replies.push(textOf(content.parse(body)));
      return [200, { id }];
    },
  };
  const web = await startWebService(({ body, headers, method, url }) => {
    const path = decodeURIComponent(url.pathname).replace(/^\/v10/, "");
    if (!headers["user-agent"]?.startsWith("DiscordBot (")) return refusal(403, 40333, "internal network error");
    if (headers.authorization !== `Bot ${token}` && !path.includes("/token-")) return refusal(401, 0, "401: Unauthorized");
    const route = routes[`${method} ${path.replace(/\d+/g, "#")}`];
    return route?.(JSON.parse(body || "{}"), ...(path.match(/\d+/g) ?? [])) ?? refusal(404, 0, "404: Not Found");
  });
  const gateway = addGateway(web, token);
  const interact = (by: Actor, event: object) => {
    const [id, user] = [String(++last), { id: by.user, username: `name-${by.user}` }];
    const where = by.channel ? { guild_id: "7", channel_id: by.channel, member: { user, flags: 0 } } : { channel_id: `9${by.user}`, user };
    interactions.set(id, clock.now());
    gateway.dispatch("INTERACTION_CREATE", { id, application_id: "42", token: `token-${id}`, ...where, ...event });
  };
  const messenger: LabMessenger = {
    ...{ ...web, acknowledged, messages, replies },
    press: (by, nonce, more) => interact(by, { type: 3, data: { component_type: 2, custom_id: nonce }, ...more }),
    write(by, text, more) {
      const [name, ...words] = text.split(" ");
      const known = registered?.options.find((one) => one.name === name);
      if (!known) throw new Error(`The bot has not registered the command ${name}`);
      const options = words.length > 0 ? known.options.map((one) => ({ type: 3, name: one.name, value: words.join(" ") })) : undefined;
      interact(by, { type: 2, data: { name: registered?.name, type: 1, options: [{ type: 1, name, options }] }, ...more });
    },
  };
  return { ...messenger, gateway };
}
