import { z } from "zod";
import { keepListening } from "../listen.ts";
import type { Chat } from "../port.ts";
import type { ChatOptions } from "../service.ts";
import { createApi, errorOf, type SlackAccount, type SlackApi } from "./api.ts";
import { createDirectory } from "./directory.ts";
import { socketMode } from "./listen.ts";
import { contentOf } from "./payloads.ts";

const posted = z.object({ channel: z.string(), ts: z.string() });
const gone = ["message_not_found", "cant_update_message", "edit_window_closed", "channel_not_found"];

async function checkTokens(api: SlackApi, signal: AbortSignal): Promise<void> {
  for (const method of ["auth.test", "apps.connections.open"])
    api.read(await api.call(method, {}, signal), z.object({ ok: z.literal(true) }));
}

/** Creates the client of Slack. */
export function createSlack({ account, addresses, clock, site }: ChatOptions<string, SlackAccount>): Chat {
  const api = createApi(account, clock);
  const directory = createDirectory(api, addresses);
  // Slack limits requests for a connection, so one check counts for all people.
  let tokensChecked: Promise<void> | undefined;
  return {
    kind: "slack",
    alwaysSounds: true,
    people: [...addresses.keys()],
    async check(person, signal) {
      tokensChecked ??= checkTokens(api, signal);
      await tokensChecked;
      await directory.idOf(person, signal);
      return "both tokens work";
    },
    async send(person, message, signal) {
      const to = await directory.idOf(person, signal);
      const fields = { channel: to, ...contentOf(site, message), mrkdwn: false, unfurl_links: false, unfurl_media: false };
      // A message to a user arrives in a channel with another id.
      const { channel, ts } = api.read(await api.call("chat.postMessage", fields, signal), posted);
      return `${to}/${channel}/${ts}`;
    },
    async edit(person, reference, message, signal) {
      const [to, channel, ts] = reference.split("/");
      if (to !== (await directory.idOf(person, signal))) return false;
      const answer = await api.call("chat.update", { channel, ts, ...contentOf(site, message) }, signal);
      if (gone.includes(errorOf(answer) ?? "")) return false;
      api.read(answer, posted);
      return true;
    },
    listen: (inbox) =>
      keepListening({ name: "Slack", clock, trouble: (why) => inbox.trouble(why) }, socketMode({ api, directory, clock, inbox })),
  };
}
