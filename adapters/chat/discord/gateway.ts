import { z } from "zod";
import type { Clock } from "#events";
import type { Secret } from "../../values.ts";
import type { Connection } from "../listen.ts";
import type { Inbox } from "../port.ts";
import { chatError } from "../request.ts";
import { openSocket, socketUrl } from "../socket.ts";
import { type DiscordApi, tokenHint, withId } from "./api.ts";
import { slashCommand } from "./payloads.ts";

const op = { heartbeat: 1, identify: 2, resume: 6, reconnect: 7, invalidSession: 9, hello: 10, heartbeatAck: 11 };
const closed = { wrongToken: 4004, sessionOver: [4004, 4007, 4009] };

const frame = z.object({ op: z.number(), d: z.unknown().optional(), s: z.number().nullish(), t: z.string().nullish() });
const hello = z.object({ heartbeat_interval: z.number().min(1000) });
const started = z.object({ session_id: z.string(), resume_gateway_url: socketUrl });
const application = withId.extend({ interactions_endpoint_url: z.string().nullish() });
const gatewayInfo = z.object({ url: socketUrl, session_start_limit: z.object({ remaining: z.number() }) });

type Session = z.output<typeof started>;

/** Returns what `keepListening` calls to receive interactions. A new connection resumes the session of the last one. */
export function gateway(
  {
    api,
    clock,
    ownCommands,
    token,
  }: { readonly api: DiscordApi; readonly clock: Clock; readonly token: Secret; readonly ownCommands: Inbox["ownCommands"] },
  interact: (event: unknown, signal: AbortSignal) => Promise<void>,
): (connection: Connection) => Promise<void> {
  let session: Session | undefined;
  let sequence: number | null = null;
  return async ({ answer, expectWithin, ready, signal }) => {
    // A session is resumed only once, because its server may be gone.
    const resumed = session;
    session = undefined;
    if (!resumed) sequence = null;
    const url = resumed?.resume_gateway_url ?? (await prepare(api, ownCommands, signal));
    const socket = openSocket(`${url}?v=10&encoding=json`, frame, clock, signal);
    const sendHeartbeat = () => socket.send({ op: op.heartbeat, d: sequence });
    let heartbeatMs = 0;
    for await (const { d: data, op: code, s, t: event } of socket.frames) {
      sequence = s ?? sequence;
      if (code === op.hello) {
        heartbeatMs = hello.parse(data).heartbeat_interval;
        socket.repeat(sendHeartbeat, heartbeatMs, heartbeatMs * Math.random());
        socket.send(login(token, resumed, sequence));
      }
      if (code === op.hello || code === op.heartbeatAck) expectWithin(2 * heartbeatMs);
      if (code === op.heartbeat) sendHeartbeat();
      if (code === op.reconnect) return;
      if (code === op.invalidSession) {
        if (!data) session = undefined;
        throw chatError("Discord ended the session", "Check that no other program uses this bot");
      }
      if (event === "READY" || event === "RESUMED") {
        session = event === "READY" ? started.parse(data) : resumed;
        ready();
      }
      if (event === "INTERACTION_CREATE") void answer((stopped) => interact(data, stopped));
    }
    const code = socket.closeCode() ?? 0;
    if (closed.sessionOver.includes(code)) session = undefined;
    const hint = code === closed.wrongToken ? tokenHint : "Check that this host may open WebSockets";
    throw chatError(`The connection to Discord closed with code ${code}`, hint);
  };
}

function login(token: Secret, session: Session | undefined, sequence: number | null) {
  if (session) return { op: op.resume, d: { token: token.reveal(), session_id: session.session_id, seq: sequence } };
  const properties = { os: process.platform, browser: "lightsout", device: "lightsout" };
  return { op: op.identify, d: { token: token.reveal(), intents: 0, properties } };
}

/** Returns the id of the bot's application. Throws if its presses would not arrive. */
export async function readApplication(api: DiscordApi, signal: AbortSignal): Promise<string> {
  const { id, interactions_endpoint_url: elsewhere } = api.read(await api.call("GET", "/applications/@me", undefined, signal), application);
  if (elsewhere)
    throw chatError("Discord sends button presses to another server", "Clear the Interactions Endpoint URL in the Developer Portal");
  return id;
}

/** Checks the application, registers the slash command, and returns the URL for a new session. */
async function prepare(api: DiscordApi, ownCommands: Inbox["ownCommands"], signal: AbortSignal): Promise<string> {
  const id = await readApplication(api, signal);
  // Buttons work without the command, so a refusal is ignored.
  await api.call("POST", `/applications/${id}/commands`, slashCommand(ownCommands), signal);
  const { session_start_limit: logins, url } = api.read(await api.call("GET", "/gateway/bot", undefined, signal), gatewayInfo);
  if (logins.remaining < 1) throw chatError("This bot has reached Discord's daily login limit", "Check that no other program uses it");
  return url;
}
