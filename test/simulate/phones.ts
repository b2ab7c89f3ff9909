import type { Chat, Inbox, Message, Sender } from "#adapters/chat/port.ts";
import type { Clock } from "#events";

/** A message on somebody's phone. */
export interface OnPhone {
  readonly person: string;
  /** When it arrived, on the wall clock. */
  readonly at: number;
  message: Message;
  edits: number;
}

export type Phones = ReturnType<typeof createPhones>;

/** A chat service in memory, for tests in fake time. */
export function createPhones(clock: Clock, service: Pick<Chat, "kind" | "people" | "pages" | "repeatMs">) {
  const all: OnPhone[] = [];
  const inboxes: Inbox[] = [];
  /** Messages to these people fail. */
  const unreachable = new Set<string>();
  const deleted = new Set<OnPhone>();
  const reach = (person: string) => {
    if (unreachable.has(person)) throw new Error(`${service.kind} does not answer`);
  };
  const chat: Chat = {
    ...service,
    async send(person, message) {
      reach(person);
      return String(all.push({ person, at: clock.now(), message, edits: 0 }) - 1);
    },
    async edit(person, reference, message) {
      reach(person);
      const shown = all[Number(reference)];
      if (!shown || deleted.has(shown)) return false;
      Object.assign(shown, { message, edits: shown.edits + 1 });
      return true;
    },
    listen(inbox) {
      inboxes.push(inbox);
      return async () => void inboxes.splice(inboxes.indexOf(inbox), 1);
    },
  };
  const inbox = () => {
    const newest = inboxes.at(-1);
    if (!newest) throw new Error("nobody listens");
    return newest;
  };
  const senderOf = (who: string | Sender) => (typeof who === "string" ? { person: who, user: `id of ${who}` } : who);
  let written = 0;
  return {
    ...{ chat, all, unreachable, deleted, inbox },
    /** What a person's phone shows now, oldest first. */
    of: (person: string) => all.filter((one) => one.person === person).map(({ message }) => message),
    press(who: string | Sender, message: Message | undefined, label: string) {
      const button = message?.buttons.find((one) => one.label === label);
      if (!button || button.does === "open") throw new Error(`no button ${label} in ${JSON.stringify(message)}`);
      return inbox().press(senderOf(who), button.nonce);
    },
    write: (who: string | Sender, text: string, how: { id?: string; ageMs?: number } = {}) =>
      inbox().command(senderOf(who), { text, id: String(++written), ...how }),
  };
}
