import { z } from "zod";
import { ignoreDeviceFailure } from "#events";
import { senderOf } from "../addresses.ts";
import type { Inbox } from "../port.ts";
import type { DiscordApi } from "./api.ts";
import { flags, plain } from "./payloads.ts";

const user = z.object({ id: z.string(), username: z.string(), bot: z.boolean().optional() });
const subcommand = z.object({ name: z.string(), options: z.array(z.object({ value: z.string() })).default([]) });
const interaction = z.object({
  ...{ id: z.string(), application_id: z.string(), token: z.string(), channel_id: z.string().optional() },
  user: user.optional(),
  member: z.object({ user, flags: z.number().default(0) }).optional(),
  data: z.union([z.object({ custom_id: z.string() }), z.object({ name: z.literal("lightsout"), options: z.tuple([subcommand]) })]),
});

const guest = 16;
const replyFollows = { type: 5, data: { flags: flags.onlyForSender } };

/** Acknowledges a press or a command at once, passes it on, and shows the reply to the sender. */
export async function answerInteraction(
  { addresses, api, inbox }: { readonly api: DiscordApi; readonly addresses: ReadonlyMap<string, string>; readonly inbox: Inbox },
  event: unknown,
  signal: AbortSignal,
): Promise<void> {
  const { application_id: application, channel_id: at, data, id, member, token, user: direct } = interaction.parse(event);
  const who = member?.user ?? direct;
  if (!who || who.bot) return;
  const taken = await api.call("POST", `/interactions/${id}/${token}/callback`, replyFollows, signal).catch(ignoreDeviceFailure);
  // Another worker has taken it (400), or it is late and Discord has told the person that it failed (404).
  if (taken?.status === 400 || taken?.status === 404) return;
  const from = senderOf(addresses, { user: who.id, name: who.username, channel: member && !(member.flags & guest) ? at : undefined });
  const reply = await ("custom_id" in data
    ? inbox.press(from, data.custom_id)
    : inbox.command(from, { text: textOf(data.options[0]), id }));
  await api.call("PATCH", `/webhooks/${application}/${token}/messages/@original`, plain(reply), signal);
}

const textOf = ({ name, options }: z.output<typeof subcommand>) => [name, ...options.map(({ value }) => value)].join(" ");
