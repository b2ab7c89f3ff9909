import { type Clock, dayMs } from "#events";
import { perPerson } from "../addresses.ts";
import { keepListening } from "../listen.ts";
import type { Button, Chat, Message } from "../port.ts";
import type { ChatOptions } from "../service.ts";
import { bodyOf, titleOf } from "../text.ts";
import type { NtfyAddress } from "./address.ts";
import { subscription } from "./listen.ts";
import { openTopic, type Topic } from "./topic.ts";

const silent = 2;
const priorities = { urgent: 5, normal: 3, news: silent };

/** Creates the client of ntfy. A notification replaces the one with the same sequence id. */
export function createNtfy({ addresses, clock, site }: ChatOptions<NtfyAddress>): Chat {
  const people = [...addresses.keys()];
  const quota = createQuota(clock);
  const topicOf = perPerson(addresses, (person, address) => openTopic(person, address, clock));
  const publish = async (topic: Topic, message: Message, priority: number, signal: AbortSignal) => {
    const actions = message.buttons.slice(0, 3).map((button) => actionOf(button, topic));
    const shown = { title: titleOf(site, message), message: bodyOf(message), click: message.url, actions };
    await topic.publish({ ...shown, priority, sequence_id: message.id }, signal);
    quota.count(topic, message);
  };
  return {
    kind: "ntfy",
    people,
    async check(person, signal) {
      await Array.fromAsync(topicOf(person).events({ poll: true }, signal));
      return "the topic and its reply topic can be read";
    },
    async send(person, message, signal) {
      await publish(topicOf(person), message, priorities[message.severity], signal);
      return message.id;
    },
    async edit(person, _, message, signal) {
      const topic = topicOf(person);
      if (quota.allowsEdit(topic, message)) await publish(topic, message, silent, signal);
      return true;
    },
    listen(inbox) {
      const troubles = new Map<string, string | undefined>();
      const stops = people.map((person) => {
        const trouble = (why: string | undefined) => {
          troubles.set(person, why && `${person}: ${why}`);
          inbox.trouble(troubles.values().find(Boolean));
        };
        const follow = subscription(site, person, () => topicOf(person), inbox);
        return keepListening({ name: "ntfy", clock, trouble }, follow);
      });
      return async () => void (await Promise.all(stops.map((stop) => stop())));
    },
  };
}

const actionOf = (button: Button, { answers, base }: Topic) =>
  button.does === "open"
    ? { action: "view", label: button.label, url: button.url }
    : { action: "http", label: button.label, url: `${base}/${answers}`, method: "POST", body: button.nonce };

/** Each edit counts as a message. This keeps the second half of a server's daily limit for new messages, new buttons and ends. */
function createQuota(clock: Clock) {
  const newDay = (day: number) => ({ day, sent: new Map<string, number>(), buttons: new Map<string, string>() });
  let counted = newDay(0);
  const today = () => {
    const day = Math.floor(clock.now() / dayMs);
    if (day !== counted.day) counted = newDay(day);
    return counted;
  };
  const sentTo = ({ base }: Topic) => today().sent.get(base) ?? 0;
  return {
    count(topic: Topic, { buttons, id }: Message) {
      today().sent.set(topic.base, sentTo(topic) + 1);
      today().buttons.set(id, JSON.stringify(buttons));
    },
    allowsEdit: (topic: Topic, { buttons, id, over }: Message) =>
      over || sentTo(topic) < topic.perDay / 2 || today().buttons.get(id) !== JSON.stringify(buttons),
  };
}
