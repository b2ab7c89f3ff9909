import type { Button, Message } from "#adapters/chat/port.ts";
import type { Config } from "#config/schema/schema.ts";
import { type Clock, freezeReleased, holdReleased, isSameJson } from "#events";
import { forDuration } from "./faults.ts";
import type { Happening, Kind } from "./happenings.ts";
import { createPhones, type OnPhone } from "./phones.ts";
import type { Scene } from "./scene.ts";

export const people = ["sam", "kim"];

/** The configuration with two people on call. */
export const withPeople = (config: Config): Config => ({
  ...config,
  people: Object.fromEntries(people.map((name) => [name, { role: "operator", addresses: {} }])),
  notify: { ...config.notify, urgent: people },
});

/** What a message has shown from one moment on. */
export interface Version {
  readonly of: OnPhone;
  readonly message: Message;
  /** The message has just arrived. Later versions are edits. */
  readonly isFirst: boolean;
  /** On the monotonic clock. */
  readonly at: number;
}

/** A button that somebody has pressed. */
export interface Press {
  readonly read: Version;
  readonly does: Button["does"];
  readonly at: number;
  readonly wasOver: boolean;
  repliedAt?: number;
}

export type OnCall = ReturnType<typeof createOnCall>;

/** The phones of a simulation, with all that they have shown and all that was pressed. */
export function createOnCall(clock: Clock, tell: (who: string, what: string) => void) {
  const versions: Version[] = [];
  const presses: Press[] = [];
  const phones = createPhones(clock, { kind: "chat", people }, (of) => {
    const { edits, message, person } = of;
    versions.push({ of, message, isFirst: edits === 0, at: clock.mono() });
    const change = edits === 0 ? `arrives as ${message.severity}` : message.over ? "ends" : "is edited";
    tell(person, `message ${phones.all.indexOf(of)} ${change}: ${message.text}`);
  });
  const press = async (read: Version, button: Button) => {
    const { does, label } = button;
    const { message, person } = read.of;
    // A message that is sent again with sound replaces the silent one, and has the same buttons.
    const isStillShown = phones.of(person).some(({ buttons, over }) => !over && buttons.some((one) => isSameJson(one, button)));
    const pressed: Press = { read, does, at: clock.mono(), wasOver: message.over && !isStillShown };
    presses.push(pressed);
    const reply = await phones.press(person, read.message, label).catch(String);
    pressed.repliedAt = clock.mono();
    tell(person, `presses ${label} in message ${phones.all.indexOf(read.of)}: ${reply}`);
  };
  return { phones, versions, presses, press };
}

const buttonsOf = ({ message }: Version) => message.buttons.filter(({ does }) => does !== "open");

/** Presses a button of a message that `picks` accepts. If there is none, it looks again each minute for half an hour. */
function pressOne(scene: Scene, happening: Happening, picks: (version: Version) => boolean, tries = 30): void {
  const { later, onCall, send } = scene;
  const { lasts, nth } = happening;
  const found = onCall?.versions.filter((one) => picks(one) && buttonsOf(one).length > 0).slice(-5) ?? [];
  const read = found[Math.floor(nth / 8) % found.length];
  // Most people press the first button.
  const button = read && (buttonsOf(read)[nth % 8] ?? buttonsOf(read)[0]);
  if (!read || !button) {
    if (tries > 1) later(60, () => pressOne(scene, happening, picks, tries - 1));
    return;
  }
  void onCall?.press(read, button);
  later(lasts, () => {
    if (button.does === "freeze") send(freezeReleased.type, {});
    if (button.does === "hold") for (const name of read.message.machines) send(holdReleased.type, { scope: "machine", name });
  });
}

const cutOff = ({ nth }: Happening) => people.slice(0, 1 + (nth % 2));

/** What happens only at sites with phones. */
export const onPhones = {
  "messages fail": {
    weight: 2,
    happen({ later, onCall }, happening) {
      for (const person of cutOff(happening)) onCall?.phones.unreachable.add(person);
      later(happening.lasts, () => onCall?.phones.unreachable.clear());
    },
    tell: (happening) => `messages to ${cutOff(happening).join(" and ")} fail ${forDuration(happening)}`,
  },
  "answers by button": {
    weight: 4,
    happen: (scene, happening) => pressOne(scene, happening, ({ message, of }) => of.message === message),
    tell: () => "somebody watches their phone, to answer a message",
  },
  "presses an old button": {
    weight: 3,
    happen: (scene, happening) => pressOne(scene, happening, ({ message, of }) => of.message !== message, 1),
    tell: () => "somebody presses a button on a phone that has missed an edit",
  },
} satisfies Record<string, Kind>;
