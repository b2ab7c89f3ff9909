import { z } from "zod";
import { type Clock, jsonOf } from "#events";
import { chatError, createClient } from "../request.ts";
import { type NtfyAddress, topicsOf } from "./address.ts";

const event = z.object({
  id: z.string(),
  time: z.number(),
  event: z.string(),
  topic: z.string(),
  message: z.string().default(""),
  title: z.string().optional(),
  tags: z.array(z.string()).optional(),
  sequence_id: z.string().optional(),
});

/** One line of a subscription. */
export type NtfyEvent = z.output<typeof event>;

/** What is published. The title marks it as not written by a person. */
interface Notification {
  readonly title: string;
  readonly message: string;
  readonly priority: number;
  readonly sequence_id: string;
  readonly click?: string | undefined;
  readonly actions?: readonly object[];
}

/** A person's two topics. */
export type Topic = ReturnType<typeof openTopic>;

// ntfy.sh bans addresses that go on asking after the day's limit.
const dayUsedUp = z.object({ code: z.literal(42908) }).transform(() => 600);

/** Creates the client of a person's topics. Throws if the address names none. */
export function openTopic(person: string, address: NtfyAddress, clock: Clock) {
  const key = `people.${person}.ntfy`;
  const topics = topicsOf(address);
  if (!topics) throw chatError(`${key} is not the URL of a topic`, "Use https://ntfy.sh/ followed by at most 64 letters, digits, - and _");
  const { answers, base, topic } = topics;
  const token = address.token?.reveal();
  const client = createClient({ name: "ntfy", key, clock, ca: address.ca, secrets: [answers, topic, token], retryAfter: dayUsedUp });
  const headers = { authorization: token && `Bearer ${token}` };
  const hintFor = (status: number) =>
    status === 401 || status === 403 ? `Give ${key} a token that may read and write the topic, and read <topic>-answers` : undefined;
  return {
    base,
    answers,
    perDay: address.perDay ?? (base === "https://ntfy.sh" ? 250 : Number.POSITIVE_INFINITY),
    async publish(notification: Notification, signal: AbortSignal): Promise<void> {
      const answer = await client.call({ url: `${base}/`, headers, body: { topic, ...notification } }, signal);
      client.read(answer, event, hintFor(answer.status));
    },
    /** The last ten minutes of both topics. Without `poll`, also what comes later. */
    async *events({ poll }: { poll: boolean }, signal: AbortSignal): AsyncGenerator<NtfyEvent> {
      const url = `${base}/${topic},${answers}/json?since=10m${poll ? "&poll=1" : ""}`;
      const { body, statusCode: status } = await client.open({ url, method: "GET", headers }, signal);
      if (status !== 200) throw client.refused({ status, text: await body.text() }, hintFor(status));
      const decoder = new TextDecoder();
      let rest = "";
      for await (const chunk of body) {
        const lines = (rest + decoder.decode(chunk, { stream: true })).split("\n");
        rest = lines.pop() ?? "";
        yield* lines.flatMap((line) => event.safeParse(jsonOf(line)).data ?? []);
      }
    },
  };
}
