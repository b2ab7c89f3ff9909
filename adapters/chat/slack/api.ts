import { z } from "zod";
import type { Clock } from "#events";
import type { Secret } from "../../values.ts";
import { type Answer, createClient } from "../request.ts";

/** `notify.slack`. */
export interface SlackAccount {
  readonly app: Secret;
  readonly bot: Secret;
  readonly api: string;
}

export type SlackApi = ReturnType<typeof createApi>;
type Fields = Readonly<Record<string, unknown>>;

/** What to do about a channel that the bot cannot use. */
export const channelHint = "Check the address in people, and type /invite @Lightsout in the channel";

const hints: readonly (readonly [RegExp, string])[] = [
  [/auth|token|account_inactive/, "notify.slack needs the app-level token (xapp-…) as app, and the bot token (xoxb-…) as bot"],
  [/channel|is_archived/, channelHint],
  [/missing_scope/, "Give the app the scopes that `lightsout file slack/manifest.yaml` lists, and install it again"],
];
const failed = z.object({ ok: z.literal(false), error: z.string() });
const paged = z.object({ response_metadata: z.object({ next_cursor: z.string() }) });

/** The error in an answer. Slack sends it with status 200. */
export const errorOf = (answer: Answer): string | undefined => failed.safeParse(answer.json).data?.error;

/** Creates the client of Slack's Web API. */
export function createApi({ api, app, bot }: SlackAccount, clock: Clock) {
  const client = createClient({ name: "Slack", key: "notify.slack", clock, secrets: [app.reveal(), bot.reveal()] });
  // Not every method takes JSON, but all take a form.
  const call = (method: string, fields: Fields, signal: AbortSignal) => {
    const token = method.startsWith("apps.") ? app : bot;
    const headers = { authorization: `Bearer ${token.reveal()}`, "content-type": "application/x-www-form-urlencoded" };
    const form = new URLSearchParams();
    for (const [key, value] of Object.entries(fields)) form.set(key, typeof value === "string" ? value : JSON.stringify(value));
    return client.call({ url: `${api}/${method}`, headers, body: String(form) }, signal);
  };
  const read = <Body>(answer: Answer, body: z.ZodType<Body>): Body => {
    const error = errorOf(answer);
    if (error) throw client.refused(answer, hints.find(([pattern]) => pattern.test(error))?.[1]);
    return client.read(answer, body);
  };
  return {
    call,
    read,
    /** Reads a list page by page. */
    async *pages<Page>(method: string, fields: Fields, page: z.ZodType<Page>, signal: AbortSignal): AsyncGenerator<Page> {
      let cursor: string | undefined;
      do {
        const answer = await call(method, { ...fields, limit: 200, ...(cursor && { cursor }) }, signal);
        yield read(answer, page);
        cursor = paged.safeParse(answer.json).data?.response_metadata.next_cursor;
      } while (cursor);
    },
    /** Replies through the `response_url` of a press or a command, which needs no token. */
    respond: (url: string, body: object, signal: AbortSignal) => client.call({ url, body }, signal),
  };
}
