import type { Chat } from "../chat/port.ts";
import type { Matter } from "./matter.ts";
import type { NotifyPolicy } from "./site.ts";

/** One person on one service. */
export interface Recipient {
  /** Such as `sam on ntfy`. */
  readonly name: string;
  readonly person: string;
  readonly chat: Chat;
}

/** Every address of every person. */
export const recipientsOf = (chats: readonly Chat[]): Recipient[] =>
  chats.flatMap((chat) => chat.people.map((person) => ({ name: `${person} on ${chat.kind}`, person, chat })));

/** What decides who is told. */
export interface Audience {
  readonly policy: NotifyPolicy;
  readonly recipients: readonly Recipient[];
  /** Whether messages to the recipient have failed for a while. */
  isUnreachable(recipient: Recipient): boolean;
}

/** With which severity the recipient must have been told of the matter's alarm by now; `undefined` if not yet, or not at all. */
export function dueAs(matter: Matter, { chat, person }: Recipient, audience: Audience, now: number): Matter["severity"] | undefined {
  const { alarm, asked, severity, state } = matter;
  const { policy } = audience;
  if (state !== "open" || alarm.count === 0) return undefined;
  if (severity === "news") return policy.news.includes(person) && !chat.pages ? "news" : undefined;
  if (severity === "urgent" && !alarm.answered && woken(matter, audience, now).includes(person)) return "urgent";
  if (!policy.normal.includes(person)) return undefined;
  const quietUntil = policy.quietUntil(now);
  const dueAt = quietUntil === undefined ? now : Math.min(quietUntil, policy.nextMorning(alarm.at));
  if (now >= dueAt) return "normal";
  // A question that would end unseen arrives without a sound.
  return !chat.pages && asked.some(({ until }) => Date.parse(until) <= dueAt) ? "news" : undefined;
}

/** The first people of `urgent`: each one's turn comes when the one before has not answered in time, or cannot be reached. */
function woken({ alarm, sent }: Matter, { isUnreachable, policy, recipients }: Audience, now: number): readonly string[] {
  const waitsFor = (person: string) => {
    const addresses = recipients.filter((one) => one.person === person);
    const told = addresses.flatMap(({ chat, name }) => {
      const message = sent[name];
      return message?.alarm === alarm.count && message.severity === "urgent" ? [{ chat, at: message.at }] : [];
    });
    if (told.length === 0) return !addresses.every(isUnreachable);
    return told.some(({ chat }) => chat.pages) || told.every(({ at }) => now - at < policy.escalateMs);
  };
  const last = policy.urgent.findIndex(waitsFor);
  return last === -1 ? policy.urgent : policy.urgent.slice(0, last + 1);
}
