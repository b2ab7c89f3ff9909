import { z } from "zod";
import {
  type Clock,
  type Duration,
  explain,
  humanDuration,
  RefusedError,
  sleepRequested,
  stableId,
  systemClock,
  wakeRequested,
} from "#events";
import type { OperatorApi } from "../../operator/port.ts";
import { submitEvent } from "../../operator/submit.ts";
import type { Message } from "./broker.ts";

/** The buttons that machines have, with the data of their events. */
export interface Buttons {
  readonly wake: { readonly for: Duration } | undefined;
  readonly sleep: { readonly drain: boolean } | undefined;
}

const events = { wake: wakeRequested, sleep: sleepRequested };
const time = z.iso.datetime({ offset: true });
/** How far the time of a press may be from this host's clock. */
const freshMs = 30_000;
/** Presses of one button within this time count as one. */
const doubleMs = 5000;
/** A run that has not begun after this time no longer blocks its button. */
const beginMs = 5 * 60_000;

/** A press that was passed on. `run` is set while its run has not finished. */
interface Press {
  readonly at: number;
  readonly button: string;
  run?: string | undefined;
  answer: string;
}

/**
 * Turns presses into orders, and remembers what became of each machine's last one. The text of a press is its time. That shows whether it
 * waited in a queue, and it makes the event's id, so a copy starts no second run on any worker.
 */
export function createPresses(operator: OperatorApi, { buttons, clock, ingress }: { buttons: Buttons; clock: Clock; ingress: string }) {
  /** By topic. */
  const passed = new Map<string, Press>();
  /** By machine. */
  const last = new Map<string, Pick<Press, "button" | "answer">>();

  const order = (machine: string, button: keyof Buttons, id: string) => {
    const data = { machine, ...buttons[button], reason: "a button was pressed" };
    const sender = { origin: "operator", source: `lightsout/${operator.site}/mqtt`, actor: "home-assistant", ingress } as const;
    return submitEvent(operator, { type: events[button].type, data, id, ...sender }, (role, what) => {
      if (role === "admin") throw new RefusedError(`${what} is not allowed over MQTT`);
    });
  };

  return {
    /** Never rejects. */
    async press(machine: string, button: keyof Buttons, message: Message): Promise<void> {
      const why = buttons[button] ? whyStale(message, systemClock.now()) : `mqtt.${button} does not allow it`;
      if (why !== undefined) return void last.set(machine, { button, answer: `ignored: ${why}` });
      const before = passed.get(message.topic);
      if (before && (before.run !== undefined || clock.mono() - before.at < doubleMs)) return void last.set(machine, before);
      const press: Press = { at: clock.mono(), button, answer: "received" };
      passed.set(message.topic, press);
      last.set(machine, press);
      try {
        [press.run] = (await order(machine, button, stableId(message.topic, message.text))).runs;
      } catch (error) {
        press.answer = `failed: ${explain(error)}`;
      }
    },
    /** Reads how far the runs of presses have come. */
    async follow(): Promise<void> {
      const read = async (press: Press, run: string) => {
        const { summary } = (await operator.run(run)) ?? {};
        if (summary) press.answer = summary.status === "finished" ? summary.reason : `${summary.status}: ${summary.reason}`;
        if (summary ? summary.status === "finished" : clock.mono() - press.at > beginMs) press.run = undefined;
      };
      await Promise.all([...passed.values()].map((press) => press.run && read(press, press.run)));
    },
    /** What became of the machine's last press, for people. */
    lastOf(machine: string): string {
      const press = last.get(machine);
      return press ? `${press.button} ${press.answer}` : "none";
    },
  };
}

export type Presses = ReturnType<typeof createPresses>;

function whyStale({ retained, text }: Message, now: number): string | undefined {
  if (retained) return "the message is retained. Publish it without that flag";
  if (!time.safeParse(text).success) return "the message is not the time of the press, such as 2026-03-01T12:00:00Z";
  const age = now - Date.parse(text);
  if (Math.abs(age) <= freshMs) return undefined;
  return `its time is ${humanDuration(Math.abs(age))} ${age > 0 ? "ago" : "ahead"}. Press again, or synchronise the clocks`;
}
