import { z } from "zod";
import { type Clock, explain } from "#events";
import { type Connection, createIsNew } from "../listen.ts";
import type { Inbox } from "../port.ts";
import { chatError } from "../request.ts";
import { openSocket, socketUrl } from "../socket.ts";
import type { SlackApi } from "./api.ts";
import type { Directory } from "./directory.ts";
import { replyOf, unescaped } from "./payloads.ts";

const common = z.object({ trigger_id: z.string(), response_url: z.string() });
// A button that opens a page is reported too, but has no value.
const pressed = common
  .extend({
    user: z.object({ id: z.string(), username: z.string().optional() }),
    channel: z.object({ id: z.string() }),
    actions: z.tuple([z.object({ value: z.string() })]),
  })
  .transform(({ actions, channel, user, ...rest }) => ({
    ...rest,
    seen: { user: user.id, name: user.username ?? user.id, channel: channel.id },
    nonce: actions[0].value,
  }));
const written = common
  .extend({ user_id: z.string(), user_name: z.string(), channel_id: z.string(), text: z.string() })
  .transform(({ channel_id: channel, user_id: user, user_name: name, ...rest }) => ({ ...rest, seen: { user, name, channel } }));
const sent = z.union([pressed, written]);
const frame = z.object({
  type: z.string(),
  reason: z.string().optional(),
  envelope_id: z.string().optional(),
  payload: sent.optional().catch(undefined),
});
const socketInfo = z.object({ url: socketUrl });

interface Context {
  readonly api: SlackApi;
  readonly directory: Directory;
  readonly clock: Clock;
  readonly inbox: Inbox;
}

const pingMs = 15_000;
/** Slack announces a refresh about ten seconds before it closes the old socket. */
const overlapMs = 30_000;

/** Returns what `keepListening` calls to receive presses and commands in Socket Mode. */
export function socketMode(context: Context): (connection: Connection) => Promise<void> {
  const { api, clock } = context;
  const isNew = createIsNew();
  return async ({ answer, expectWithin, ready, signal }) => {
    const { url } = api.read(await api.call("apps.connections.open", {}, signal), socketInfo);
    signal.throwIfAborted();
    const closing = new AbortController();
    const close = (): void => closing.abort();
    signal.addEventListener("abort", close);
    const socket = openSocket(url, frame, clock, closing.signal);
    const refresh = Promise.withResolvers<void>();
    const read = async (): Promise<never> => {
      for await (const { envelope_id: envelope, payload, reason, type } of socket.frames) {
        if (envelope) socket.send({ envelope_id: envelope });
        if (payload && isNew(payload.trigger_id)) void answer((stopped) => reply(context, payload, stopped));
        if (type === "hello") {
          socket.pingEvery(pingMs, () => signal.aborted || expectWithin(3 * pingMs));
          ready();
        }
        if (reason === "link_disabled") throw chatError("Socket Mode is off", "Enable it in the settings of the Slack app");
        if (type === "disconnect") refresh.resolve();
      }
      throw chatError(`The connection to Slack closed with code ${socket.closeCode()}`, "Check that this host may open WebSockets");
    };
    const reading = read();
    await Promise.race([refresh.promise, reading]);
    // A press that finds no open socket is lost, so this socket is still read while its replacement connects.
    signal.removeEventListener("abort", close);
    void answer((stopped) => Promise.race([reading, clock.sleep(overlapMs, AbortSignal.any([stopped, closing.signal]))]).finally(close));
  };
}

async function reply({ api, directory, inbox }: Context, payload: z.output<typeof sent>, signal: AbortSignal) {
  const text = await directory.whoIs(payload.seen, signal).then(
    (from) =>
      "nonce" in payload
        ? inbox.press(from, payload.nonce)
        : inbox.command(from, { text: unescaped(payload.text).trim() || "help", id: payload.trigger_id }),
    (error) => `Nothing was done, because Lightsout could not check who you are. ${explain(error)}`,
  );
  await api.respond(payload.response_url, replyOf(text), signal);
}
