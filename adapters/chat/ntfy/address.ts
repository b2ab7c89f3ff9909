import type { z } from "zod";
import { whole } from "../../quantities.ts";
import { secret } from "../../values.ts";
import { ca, shortOrLong } from "../keys.ts";

/** Reads `people.<name>.ntfy`. */
export const address = shortOrLong("url", {
  url: secret.describe("Reference to the URL of the topic."),
  token: secret.optional().describe("Reference to an access token; needs https."),
  perDay: whole(1, 1_000_000).optional().describe("The server's daily message limit; default 250 for ntfy.sh."),
  ca,
}).describe("Reference to the URL of the person's own ntfy topic, such as https://ntfy.sh/ and a long random name.");

export type NtfyAddress = z.output<typeof address>;

/** The server, the person's topic, and the topic to which buttons write. `undefined` if the URL is not that of a topic. */
export function topicsOf({ url }: NtfyAddress): { base: string; topic: string; answers: string } | undefined {
  const [, base, topic] = /^(https?:\/\/[^@?#]+)\/([\w-]{1,64})\/?$/.exec(URL.parse(url.reveal())?.href ?? "") ?? [];
  return base && topic ? { base, topic, answers: `${topic.slice(0, 56)}-answers` } : undefined;
}
