import { z } from "zod";
import { addressOf, senderOf } from "../addresses.ts";
import type { Sender } from "../port.ts";
import { chatError } from "../request.ts";
import { channelHint, type SlackApi } from "./api.ts";

const channels = z.object({ channels: z.array(z.object({ id: z.string(), name: z.string() })) });
const members = z.object({ members: z.array(z.string()) });
const workspace = z.object({ team_id: z.string() });
const flag = z.boolean().optional();
const profile = z.object({
  user: z.object({
    ...{ team_id: z.string().optional(), enterprise_user: z.object({ teams: z.array(z.string()).default([]) }).optional() },
    ...{ is_bot: flag, is_restricted: flag, is_ultra_restricted: flag },
  }),
});

export type Directory = ReturnType<typeof createDirectory>;

/** Translates between people and Slack's ids. Only channels that have the bot as a member are found by name. */
export function createDirectory(api: SlackApi, addresses: ReadonlyMap<string, string>) {
  const ids = new Map(addresses);
  const isName = (address: string) => address.startsWith("#");
  const findChannels = async (signal: AbortSignal) => {
    const wanted = { types: "public_channel,private_channel", exclude_archived: true };
    for await (const page of api.pages("users.conversations", wanted, channels, signal)) {
      const byName = new Map(page.channels.map(({ id, name }) => [`#${name}`, id]));
      for (const [person, address] of ids) ids.set(person, byName.get(address) ?? address);
    }
  };
  return {
    async idOf(person: string, signal: AbortSignal): Promise<string> {
      if (isName(addressOf(ids, person))) await findChannels(signal);
      const id = addressOf(ids, person);
      if (isName(id)) throw chatError(`The Slack app is not a member of the channel ${id}`, channelHint);
      return id;
    },
    async whoIs(seen: { readonly user: string; readonly name: string; readonly channel: string }, signal: AbortSignal): Promise<Sender> {
      if (senderOf(ids, seen).person === undefined && ids.values().some(isName)) await findChannels(signal);
      const sender = senderOf(ids, seen);
      return sender.member === undefined || (await isMember(api, seen.user, seen.channel, signal)) ? sender : { user: seen.user };
    },
  };
}

/** Whether a user is a full member of our workspace, and has joined the channel. Others can press its buttons too. */
async function isMember(api: SlackApi, id: string, channel: string, signal: AbortSignal): Promise<boolean> {
  const [ours, theirs] = await Promise.all([api.call("auth.test", {}, signal), api.call("users.info", { user: id }, signal)]);
  const { user } = api.read(theirs, profile);
  if (user.is_bot || user.is_restricted || user.is_ultra_restricted) return false;
  if (![user.team_id, ...(user.enterprise_user?.teams ?? [])].includes(api.read(ours, workspace).team_id)) return false;
  for await (const page of api.pages("conversations.members", { channel }, members, signal)) if (page.members.includes(id)) return true;
  return false;
}
