import type { Chat } from "../chat/port.ts";
import type { NotifyPolicy } from "./context.ts";
import { isWithin, type Notification } from "./notification.ts";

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

/** A service that only sends, such as a webhook, may open a ticket for each message. It gets recoveries only if it gets other news. */
export const getsRecoveries = ({ chat, person }: Recipient, { news, recoveries }: NotifyPolicy): boolean =>
  !chat.pages && (chat.listen ? recoveries : news).includes(person);

/** Whether a notice is meant for this recipient. */
export function isAddressed({ notice, severity }: Notification, recipient: Recipient, policy: NotifyPolicy): boolean {
  const { chat, person } = recipient;
  if (!notice?.to.includes(person)) return false;
  if (notice.isRecovery) return getsRecoveries(recipient, policy);
  return (notice.chat ?? chat.kind) === chat.kind && (!chat.pages || severity === "urgent");
}

function noticeDueAs(matter: Notification, to: Recipient, policy: NotifyPolicy, now: number): Notification["severity"] | undefined {
  const { notice, sent, severity, state } = matter;
  if (state === "working" || !isAddressed(matter, to, policy) || to.name in sent) return undefined;
  if (severity === "urgent" || policy.quietUntil(now) === undefined) return severity;
  return notice?.isRecovery && to.chat.alwaysSounds ? undefined : "news";
}

/** With which severity the recipient must have been told of the matter's alarm by now; `undefined` if not yet, or not at all. */
export function dueAs(matter: Notification, recipient: Recipient, audience: Audience, now: number): Notification["severity"] | undefined {
  const { alarm, asked, severity, state } = matter;
  const { chat, person } = recipient;
  const { policy } = audience;
  if (matter.notice) return noticeDueAs(matter, recipient, policy, now);
  if (state !== "open" || alarm.count === 0) return undefined;
  if (severity === "news") return policy.news.includes(person) && !chat.pages ? "news" : undefined;
  if (severity === "urgent" && !alarm.answered && urgentRecipients(matter, audience, now).includes(person)) return "urgent";
  if (alarm.isAwaited && recipient.name in matter.sent && !chat.pages) return "normal";
  if (!normalRecipients(audience).includes(person)) return undefined;
  const quietUntil = policy.quietUntil(now);
  const dueAt = quietUntil === undefined ? now : Math.min(quietUntil, policy.nextMorning(alarm.at));
  if (now >= dueAt) return "normal";
  // A question that would expire during quiet hours is sent silently.
  return !chat.pages && asked.some(({ until }) => Date.parse(until) <= dueAt) ? "news" : undefined;
}

/** The people of `normal`. If none of them can be reached, also those of `urgent`, up to the first who can. */
function normalRecipients({ isUnreachable, policy: { normal, urgent }, recipients }: Audience): readonly string[] {
  const isReached = (person: string) => recipients.some((one) => one.person === person && !isUnreachable(one));
  return normal.length === 0 || normal.some(isReached) ? normal : [...normal, ...upTo(urgent, isReached)];
}

function upTo(people: readonly string[], isLast: (person: string) => boolean): readonly string[] {
  const last = people.findIndex(isLast);
  return last === -1 ? people : people.slice(0, last + 1);
}

/** The people of `urgent` whose turn has come. The next is added when the last has not answered in time, or cannot be reached. */
function urgentRecipients({ alarm, sent }: Notification, { isUnreachable, policy, recipients }: Audience, now: number): readonly string[] {
  const waitsFor = (person: string) => {
    const addresses = recipients.filter((one) => one.person === person);
    const told = addresses.flatMap(({ chat, name }) => {
      const message = sent[name];
      return message?.alarm === alarm.count && message.severity === "urgent" ? [{ chat, at: message.at }] : [];
    });
    if (told.length === 0) return !addresses.every(isUnreachable);
    return told.some(({ chat }) => chat.pages) || told.every(({ at }) => isWithin(policy.escalateMs, at, now));
  };
  return upTo(policy.urgent, waitsFor);
}
