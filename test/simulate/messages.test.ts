import { expect, test } from "vitest";
import type { Chat, Message } from "#adapters/chat/port.ts";
import { historyOf } from "./happenings.ts";
import { happening } from "./kept.ts";
import { promised } from "./messages.ts";
import { onPhones } from "./on-call.ts";
import { type History, simulate } from "./simulation.ts";

/** A control plane is lost twice. Its first question waits for an hour; during the second, somebody presses a button of the first loss. */
const night: History = {
  ...{ seed: 1, days: 0.13, machines: 4, processes: 1, phones: true },
  happenings: [
    happening(500, "trust", "cp-1"),
    happening(600, "hangs", "cp-1"),
    happening(3900, "answers by button", "cp-1"),
    happening(8400, "loses power", "cp-1"),
    happening(9600, "presses an old button", "cp-1"),
    happening(9700, "messages fail", "cp-1", 600),
  ],
};

const editing =
  (change: (message: Message) => Message) =>
  (chat: Chat): Partial<Chat> => ({
    edit: (person, reference, message, signal) => chat.edit(person, reference, change(message), signal),
  });

const silentFor =
  (...people: string[]) =>
  (chat: Chat): Partial<Chat> => ({
    send: (person, message, signal) => chat.send(person, people.includes(person) ? { ...message, severity: "news" } : message, signal),
  });

function newestButton(chat: Chat): Partial<Chat> {
  let newest = "";
  return {
    send(person, message, signal) {
      for (const button of message.buttons) if (button.does === "approve") newest = button.nonce;
      return chat.send(person, message, signal);
    },
    listen: (inbox) => chat.listen?.({ ...inbox, press: (from) => inbox.press(from, newest) }) ?? expect.unreachable(),
  };
}

test("a night with phones breaks no promise", async () => {
  const { story, violations } = await simulate(night);
  expect(violations, story.join("\n")).toEqual([]);
  expect(story.join("\n")).toMatch(/Approved: node-lost for cp-1.*cp-1 is back in service.*out of date/s);
});

test.for<[string, string, (chat: Chat) => Partial<Chat>]>([
  ["sends urgent messages without a sound", promised.rings, silentFor("sam", "kim")],
  ["never wakes the second person", promised.escalates, silentFor("kim")],
  ["takes any button for the newest", promised.buttons, newestButton],
  ["announces success at once", promised.back, editing((message) => ({ ...message, text: "cp-1 is back in service." }))],
  ["leaves messages open", promised.ends, editing((message) => ({ ...message, over: false }))],
  ["forgets what it has sent", promised.bounded, (chat) => ({ send: (...given) => chat.send(...given).then(() => expect.unreachable()) })],
])("the judge finds a program that %s", async ([, invariant, broken]) => {
  const { violations } = await simulate(night, { only: invariant, sabotage: { chat: (chat) => ({ ...chat, ...broken(chat) }) } });
  expect(violations).toMatchObject([{ invariant }]);
});

test("one seed in four has phones, but none that a test names", () => {
  const hasPhones = (seed: number) => historyOf(seed, 3).happenings.some(({ what }) => what in onPhones);
  expect([2, 26, 10_000, 10_001, 10_002, 10_003, 10_006].filter(hasPhones)).toEqual([10_002, 10_006]);
});
