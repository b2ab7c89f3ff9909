import { randomBytes } from "node:crypto";
import { expect, onTestFinished, vi } from "vitest";
import type { Chat, Message, Sender } from "#adapters/chat/port.ts";
import { services } from "#adapters/chat/services.ts";
import { type Clock, explain } from "#events";
import type { Seen } from "#test/lab/messenger.ts";
import type { WebAnswer, WebService } from "#test/lab/web-service.ts";

/** A service with the person `sam`. Every secret in it contains `s3cret`. */
export interface Rig {
  readonly web: WebService;
  /** Opens the client, as a worker does at its start. */
  open(token?: string): Promise<Chat>;
  /** What sam sees now. */
  seen(): Promise<readonly Seen[]> | readonly Seen[];
  /** How the service says that one must wait. @default the header Retry-After */
  tooMany?(seconds: number): WebAnswer;
}

/** A service through which sam can answer. */
export interface AnsweringRig extends Rig {
  readonly sam: Sender;
  /** Presses a button of the first message. */
  press(label: string): unknown;
  write(text: string): unknown;
  replies(): readonly string[];
}

export const token = "s3cret-token";
export const signal: AbortSignal = new AbortController().signal;
export const markup = "*a* _b_ `c` <b>&amp;</b> [d](https://evil.example) <!channel> <@123> @everyone /freeze \\*\n# e";

export const question = (more: Partial<Message> = {}): Message => ({
  ...{ id: randomBytes(12).toString("hex"), severity: "urgent", over: false },
  ...{ text: "gpu-1 is off. Switch it on?", lines: ["3 pods wait"], machines: ["gpu-1"], url: "https://lightsout.example/runs/1" },
  buttons: [
    { label: "Approve", does: "approve", nonce: "yes._-".padEnd(60, "1") },
    { label: "Refuse", does: "refuse", nonce: "no.1" },
    { label: "Open", does: "open", url: "https://lightsout.example/runs/1" },
    { label: "Hold", does: "hold", nonce: "hold.1" },
    { label: "Freeze", does: "freeze", nonce: "freeze.1" },
  ],
  ...more,
});

export const ended = (message: Message): Message => ({ ...message, over: true, text: "gpu-1 is back in service", buttons: [] });

/** Opens a service with values as they come from `lightsout.yaml`. */
export function openChat(kind: string, clock: Clock, people: Readonly<Record<string, unknown>>, account?: unknown): Promise<Chat> {
  const service = services[kind] ?? expect.unreachable();
  const addresses = new Map(Object.entries(people).map(([name, address]) => [name, service.address.parse(address)]));
  return service.open({ site: "closet", clock, addresses, account: service.account?.parse(account) });
}

/** Closes a service at the end of the test. */
export async function forTest<Service extends { close(): Promise<void> }>(starting: Promise<Service>): Promise<Service> {
  const service = await starting;
  onTestFinished(() => service.close());
  return service;
}

export const eventually = <Result>(check: () => Result | Promise<Result>) => vi.waitFor(check, { timeout: 30_000, interval: 5 });

/** What a person is told about a call that must fail. */
export const failureOf = (call: Promise<unknown>): Promise<string> => call.then(() => expect.unreachable("It has not failed"), explain);

/** A clock that moves only when the test says so. Real sockets may then take as long as they like. */
export function handClock() {
  const start = Date.now();
  const sleeps = new Set<{ due: number; ms: number; end(): void }>();
  let now = 0;
  const pass = (ms: number) => {
    now += ms;
    for (const sleep of sleeps) if (sleep.due <= now && sleeps.delete(sleep)) sleep.end();
  };
  return {
    now: () => start + now,
    mono: () => now,
    sleep: (ms: number, aborted?: AbortSignal) =>
      new Promise<void>((end, fail) => {
        aborted?.throwIfAborted();
        const sleep = { due: now + ms, ms, end };
        sleeps.add(sleep);
        aborted?.addEventListener("abort", () => sleeps.delete(sleep) && fail(aborted.reason));
      }),
    pass,
    /** How long each sleep still takes. */
    waits: () => [...sleeps].map(({ due }) => due - now),
    /** Ends the short pauses, without any time passing, until `check` no longer throws. */
    hurry: (check: () => void) =>
      eventually(() => {
        try {
          check();
        } catch (error) {
          for (const sleep of sleeps) if (sleep.ms <= 10_000 && sleeps.delete(sleep)) sleep.end();
          throw error;
        }
      }),
  };
}

/** Listens until the end of the test, and records what arrives. */
export function startInbox(chat: Chat, reply: (text: string) => Promise<string> | string = (text) => `got ${text}`) {
  const got: { from: Sender; nonce?: string; text?: string; id?: string; ageMs?: number | undefined }[] = [];
  const troubles: (string | undefined)[] = [];
  const take = async (one: (typeof got)[number], text: string) => {
    got.push(one);
    return reply(text);
  };
  const stop =
    chat.listen?.({
      press: (from, nonce) => take({ from, nonce }, nonce),
      command: (from, written) => take({ from, ...written }, written.text),
      trouble: (why) => void troubles.push(why),
    }) ?? expect.unreachable();
  onTestFinished(() => stop());
  return { got, troubles, stop, connections: () => troubles.filter((why) => why === undefined).length };
}

/** `startInbox`, once it is connected. */
export async function listening(...given: Parameters<typeof startInbox>) {
  const inbox = startInbox(...given);
  await eventually(() => expect(inbox.connections()).toBe(1));
  return inbox;
}
