import { z } from "zod";
import type { Clock } from "#events";
import type { Secret } from "../../values.ts";
import { type Answer, createClient } from "../request.ts";

/** `notify.telegram`. */
export interface TelegramAccount {
  readonly token: Secret;
  readonly api: string;
  readonly ca?: Secret | undefined;
}

export type TelegramApi = ReturnType<typeof createApi>;

const hints: readonly (readonly [RegExp, string])[] = [
  [/Unauthorized|"Not Found"/, "Put the token from @BotFather into notify.telegram"],
  [/migrate_to_chat_id/, "The group has a new id: update it in people"],
  [
    /chat not found|Forbidden/,
    "Check the id in people. A user must first send /start to the bot, and a group must have the bot as a member",
  ],
  [/Conflict/, "Another program uses this bot. Give each site its own bot"],
];
const retryAfter = z.object({ parameters: z.object({ retry_after: z.number() }) }).transform(({ parameters }) => parameters.retry_after);

/** Creates the client of the Bot API. */
export function createApi({ api, ca, token }: TelegramAccount, clock: Clock) {
  const client = createClient({ name: "Telegram", key: "notify.telegram", clock, ca, secrets: [token.reveal()], retryAfter });
  return {
    call: (method: string, body: Readonly<Record<string, unknown>>, signal: AbortSignal, timeoutMs?: number) =>
      client.call({ url: `${api}/bot${token.reveal()}/${method}`, body, limit: String(body.chat_id ?? method), timeoutMs }, signal),
    read: <Result>(answer: Answer, result: z.ZodType<Result>): Result =>
      client.read(answer, z.object({ ok: z.literal(true), result }), hints.find(([pattern]) => pattern.test(answer.text))?.[1]).result,
  };
}
