import { z } from "zod";
import type { Clock } from "#events";
import type { Secret } from "../../values.ts";
import { type Answer, createClient } from "../request.ts";

/** `notify.discord`. */
export interface DiscordAccount {
  readonly token: Secret;
  readonly api: string;
}

export type DiscordApi = ReturnType<typeof createApi>;

/** Reads a channel, a message or a command. */
export const withId = z.object({ id: z.string() });

/** What to do about a token that Discord refuses. */
export const tokenHint = "Set notify.discord to the token from the Bot page of the Developer Portal";

const hints: Readonly<Record<number, string>> = {
  400: "Check the id in people",
  401: tokenHint,
  403: "Let the bot view the channel and send messages there. A user must share a server with it, and allow direct messages",
  404: "Check the id in people",
};
const retryAfter = z.object({ retry_after: z.number() }).transform((body) => body.retry_after);

/** Creates the client of Discord's HTTP API. */
export function createApi({ api, token }: DiscordAccount, clock: Clock) {
  const client = createClient({ name: "Discord", key: "notify.discord", clock, secrets: [token.reveal()], retryAfter });
  const headers = { authorization: `Bot ${token.reveal()}`, "user-agent": "DiscordBot (lightsout, 1)" };
  return {
    call: (method: string, path: string, body: object | undefined, signal: AbortSignal) =>
      client.call({ method, url: `${api}/v10${path}`, headers, body, limit: path.replace(/\/messages\/\d+$/, "/messages") }, signal),
    read: <Body>(answer: Answer, body: z.ZodType<Body>): Body => client.read(answer, body, hints[answer.status]),
  };
}
