import { type Connection, createIsNew } from "../listen.ts";
import type { Inbox } from "../port.ts";
import { chatError } from "../request.ts";
import type { NtfyEvent, Topic } from "./topic.ts";

// The server sends a keepalive every 45 s.
const silenceMs = 120_000;

/** Returns what `keepListening` calls to follow a person's topics. */
export function subscription(site: string, person: string, open: () => Topic, inbox: Inbox): (connection: Connection) => Promise<void> {
  const isNew = createIsNew();
  const replyTo = ({ id, message, tags, title, topic }: NtfyEvent, ageMs: number) => {
    // A protected server lets everybody write to the second topic. So it takes nonces only, and never a command.
    if (topic === open().answers) return /^[\w.-]{1,60}$/.test(message) ? inbox.press({ person }, message) : undefined;
    return title || tags ? undefined : inbox.command({ person }, { text: message.trim().replace(/^\//, ""), id, ageMs });
  };
  return async ({ answer, expectWithin, ready, signal }) => {
    const topic = open();
    // The replies in the topic show what was answered before a restart, or by another worker.
    const replies = new Set(await Array.fromAsync(topic.events({ poll: true }, signal), (event) => event.sequence_id));
    let openedAt = 0;
    for await (const event of topic.events({ poll: false }, signal)) {
      signal.throwIfAborted();
      expectWithin(silenceMs);
      if (event.event === "open") {
        openedAt = event.time;
        ready();
      }
      const sequence = `re-${event.id}`;
      if (event.event !== "message" || replies.has(sequence) || !isNew(event.id)) continue;
      const message = await replyTo(event, Math.max(0, openedAt - event.time) * 1000);
      if (message) void answer((stopped) => topic.publish({ title: `💬 ${site}`, message, priority: 2, sequence_id: sequence }, stopped));
    }
    throw chatError("ntfy ended the subscription", "Check that no proxy in front of ntfy closes long-lived connections");
  };
}
