import { randomBytes } from "node:crypto";
import type { ServerResponse } from "node:http";
import { z } from "zod";
import { type Clock, isDuration, milliseconds, startPolling, systemClock } from "#events";
import { startWebService, type WebAnswer, type WebRequest, type WebService } from "./web-service.ts";

const name = z.string().regex(/^[\w-]{1,64}$/);
const action = z.object({
  action: z.enum(["view", "http"]),
  label: z.string().min(1),
  url: z.url(),
  method: z.string().optional(),
  headers: z.record(z.string(), z.string()).optional(),
  body: z.string().optional(),
});
const published = z.object({
  topic: name,
  message: z.string().refine((text) => Buffer.byteLength(text) <= 4096),
  title: z.string().optional(),
  tags: z.array(z.string()).optional(),
  priority: z.int().min(1).max(5).optional(),
  click: z.url().optional(),
  actions: z.array(action).max(3).optional(),
  sequence_id: name.optional(),
});

/** A message of a topic. */
export type NtfyNotification = z.output<typeof published> & { readonly id: string; readonly time: number };

/** An ntfy server, and a phone that has subscribed to its topics. A topic's URL is `${url}/${topic}`. */
export interface LabNtfy extends WebService {
  /** What the phone shows now, oldest first: of each sequence only the newest message. */
  notifications(topic: string): NtfyNotification[];
  /** Every message of the topic, also those that were replaced. */
  history(topic: string): NtfyNotification[];
  /** Presses a button that sends a request. */
  press(notification: NtfyNotification, label: string): Promise<void>;
  /** Writes into a topic, as in the app's message bar. */
  write(topic: string, text: string): void;
}

interface Options {
  readonly clock?: Clock;
  /** Protects the server: without the token, one can only write to `*-answers`. */
  readonly token?: string;
  /** How many messages it takes. */
  readonly quota?: number;
}

const forbidden: WebAnswer = [403, { code: 40301, http: 403, error: "forbidden" }];

/** Starts a simulated ntfy. */
export async function startNtfy({ clock = systemClock, quota = Number.POSITIVE_INFINITY, token }: Options = {}): Promise<LabNtfy> {
  const messages: NtfyNotification[] = [];
  const subscribers = new Map<ServerResponse, readonly string[]>();
  const stamp = (event: string) => ({ id: randomBytes(6).toString("hex"), time: Math.floor(clock.now() / 1000), event });
  const line = (to: ServerResponse, event: object) => to.write(`${JSON.stringify(event)}\n`);
  const history = (topic: string) => messages.filter((message) => message.topic === topic);

  const publish = (given: unknown): WebAnswer => {
    if (messages.length >= quota) return [429, { code: 42908, http: 429, error: "limit reached: daily message quota reached" }];
    const message = { ...stamp("message"), ...published.parse(given) };
    messages.push(message);
    for (const [to, topics] of subscribers) if (topics.includes(message.topic)) line(to, message);
    return [200, message];
  };
  const subscribe = (topics: readonly string[], { url }: WebRequest, to: ServerResponse): undefined => {
    const since = url.searchParams.get("since") ?? "";
    const from = isDuration(since) ? (clock.now() - milliseconds(since)) / 1000 : Number.POSITIVE_INFINITY;
    const poll = url.searchParams.has("poll");
    to.writeHead(200, { "content-type": "application/x-ndjson" }).once("close", () => subscribers.delete(to));
    if (!poll) line(to, { ...stamp("open"), topic: topics.join() });
    for (const message of messages) if (topics.includes(message.topic) && message.time >= from) line(to, message);
    if (poll) to.end();
    else subscribers.set(to, topics);
  };
  const web = await startWebService((request, response) => {
    const [, topic = "", format] = request.url.pathname.split("/");
    const { authorization } = request.headers;
    if (token && authorization && authorization !== `Bearer ${token}`) return [401, { code: 40101, http: 401, error: "unauthorized" }];
    if (token && !authorization && (format || !topic.endsWith("-answers"))) return forbidden;
    if (format === "json") return subscribe(z.array(name).parse(topic.split(",")), request, response);
    return publish(topic ? { topic, message: request.body } : JSON.parse(request.body));
  });
  const keepAlive = async () => {
    for (const [to, topics] of subscribers) line(to, { ...stamp("keepalive"), topic: topics.join() });
  };
  const stop = startPolling(clock, keepAlive, () => 45_000);
  return {
    ...web,
    history,
    notifications: (topic) => [...new Map(history(topic).map((message) => [message.sequence_id ?? message.id, message])).values()],
    async press({ actions = [], message }, label) {
      const button = actions.find((one) => one.label === label && one.action === "http");
      if (!button) throw new Error(`"${message}" has no button "${label}" that sends a request`);
      const answer = await fetch(button.url, { method: button.method ?? "POST", headers: button.headers ?? {}, body: button.body ?? "" });
      const said = await answer.text();
      if (!answer.ok) throw new Error(`The button "${label}" failed: ${said}`);
    },
    write: (topic, message) => void publish({ topic, message }),
    close: () => stop().then(web.close),
  };
}
