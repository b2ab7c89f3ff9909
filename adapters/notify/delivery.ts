import { explain, type Suggestion, stableId } from "#events";
import type { Message } from "../chat/port.ts";
import { type Audience, dueAs, type Recipient } from "./audience.ts";
import type { NotifierContext } from "./context.ts";
import type { Matters, Notification, Sent } from "./notification.ts";
import { messageOf, plainMessage } from "./wording.ts";

/** How long a service may take for one request. */
export const requestMs = 20_000;
/** An edit that changes only details, such as the charge of a battery, waits this long after the last. Services limit their messages. */
const detailsMs = 5 * 60_000;
const severityRank = { news: 0, normal: 1, urgent: 2 };

/** Keeps the messages of one recipient up to date. Each recipient has its own, so that a slow service delays no other. */
export interface Delivery {
  /** Sends and edits what is due, urgent matters first. If that is under way, it continues with these matters. */
  deliver(matters: readonly Notification[]): void;
  /** Why something that is due is not delivered, and since when on the monotonic clock. */
  failure(): Failure | undefined;
  /** Resolves when no request is under way. */
  idle(): Promise<void>;
}

interface Failure {
  readonly why: string;
  readonly since: number;
  readonly retryAt: number;
}

/** One request to the service. Returns the message's state afterwards; `undefined` if it is gone. */
type ServiceRequest = (signal: AbortSignal) => Promise<Sent | undefined>;

/** Creates a delivery. It sends a message before it records it, so a crash repeats the message under the same id and never loses it. */
export function createDelivery(to: Recipient, context: NotifierContext, audience: Audience, matters: Matters, stop: AbortSignal): Delivery {
  const { clock, log } = context.runtime;
  const failures = new Map<string, Failure>();
  /** Messages that the service has accepted, but that are not recorded in the store yet. */
  const unrecorded = new Map<string, Sent | undefined>();
  let queue: string[] = [];
  let working: Promise<void> | undefined;

  async function deliverOne(id: string): Promise<void> {
    if (!unrecorded.has(id)) {
      const matter = await matters.get(id);
      const request = matter && requestFor(matter, to, audience, clock.now());
      if (!request) return;
      unrecorded.set(id, await request(AbortSignal.any([stop, AbortSignal.timeout(requestMs)])));
    }
    const message = unrecorded.get(id);
    await matters.change(id, ({ sent: { [to.name]: _, ...others }, ...matter }) => ({
      ...matter,
      sent: message ? { ...others, [to.name]: message } : others,
    }));
    unrecorded.delete(id);
  }

  async function work(): Promise<void> {
    for (let id = queue.shift(); id !== undefined; id = queue.shift()) {
      if ((failures.get(id)?.retryAt ?? 0) > clock.mono()) continue;
      try {
        await deliverOne(id);
        failures.delete(id);
      } catch (error) {
        const [now, why] = [clock.mono(), explain(error)];
        if (failures.size === 0 && !stop.aborted) log.note("warn", `cannot notify ${to.name}: ${why}`);
        const since = failures.get(id)?.since ?? now;
        failures.set(id, { why, since, retryAt: now + Math.min(5000 + (now - since) / 2, 120_000) });
      }
    }
  }

  return {
    deliver(all) {
      const due = all.filter((matter) => unrecorded.has(matter.id) || requestFor(matter, to, audience, clock.now()));
      queue = due.toSorted((one, other) => severityRank[other.severity] - severityRank[one.severity]).map(({ id }) => id);
      for (const id of failures.keys()) if (!queue.includes(id)) failures.delete(id);
      working ??= work().finally(() => {
        working = undefined;
      });
    },
    failure: () => failures.values().next().value,
    idle: async () => working,
  };
}

/** The next request that the recipient's message about this matter needs, if any. */
function requestFor(matter: Notification, to: Recipient, audience: Audience, now: number): ServiceRequest | undefined {
  const { chat, person } = to;
  const { policy } = audience;
  const sent = matter.sent[to.name];
  const alarm = matter.alarm.count;
  const answers = !chat.pages && policy.roles.get(person) !== "viewer";
  const severity = dueAs(matter, to, audience, now);

  if (severity && (!sent || sent.alarm < alarm || severityRank[severity] > severityRank[sent.severity])) {
    const id = stableId(matter.id, matter.alarm.at, severity, to.name);
    const message = messageOf(matter, { id, severity, answers }, policy);
    const replaces = sent ? [...sent.replaces, { id: sent.id, reference: sent.reference }] : [];
    const at = sent?.severity === severity && sent.alarm >= matter.alarm.first ? sent.at : now;
    return async (signal) => {
      const reference = await chat.send(person, message, signal);
      return { id, reference, alarm, severity, at, replaces, ...versionOf(message, matter, now) };
    };
  }
  return sent && editFor(matter, sent, messageOf(matter, { ...sent, answers }, policy), to, now);
}

/** The next edit that is due: first of the messages that were replaced, then of the present one. */
function editFor(matter: Notification, sent: Sent, message: Message, { chat, person }: Recipient, now: number): ServiceRequest | undefined {
  const [old, ...replaces] = sent.replaces;
  if (old) {
    const replaced = { ...plainMessage(old.id, "news", "A newer message replaces this."), over: true };
    return (signal) => chat.edit(person, old.reference, replaced, signal).then(() => ({ ...sent, replaces }));
  }
  const next = { ...sent, ...versionOf(message, matter, now) };
  const age = Math.abs(now - sent.editedAt);
  const expires = !sent.over && chat.repeatMs !== undefined && age >= chat.repeatMs / 2;
  if (next.essence !== sent.essence || (next.whole !== sent.whole && age >= detailsMs) || expires)
    return async (signal) => ((await chat.edit(person, sent.reference, message, signal)) ? next : undefined);
  return undefined;
}

/** A new kind of next action cannot wait. A change in its wording can, unless it says what to do with a dead machine. */
function essenceOf(step: Suggestion): string | undefined {
  if (step.is === "command") return step.action?.verb;
  return step.code === "unplug" || step.code === "check-machine" ? step.text : step.code;
}

/** What is stored of a message to find out later whether it needs an edit. */
const versionOf = (message: Message, { notes, severity, state }: Notification, now: number) => ({
  editedAt: now,
  over: message.over,
  whole: stableId(JSON.stringify(message)),
  essence: stableId(JSON.stringify([state, severity, message.buttons, message.machines, notes, message.advice?.map(essenceOf)])),
});
