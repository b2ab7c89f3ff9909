import { inspect } from "node:util";
import { expect, test } from "vitest";
import { longestText } from "#adapters/chat/port.ts";
import { type Clock, LightsoutError } from "#events";
import { eventually } from "#test/eventually.ts";
import { ended, failureOf, handClock, markup, question, type Rig, signal } from "./rig.ts";

/** What every service does with a message. */
export function deliveryContract(start: (clock: Clock) => Promise<Pick<Rig, "open" | "seen">>): void {
  test("a person gets one message, and another worker can end it", async () => {
    const { open, seen } = await start(handClock());
    const message = question();
    const reference = await (await open()).send("sam", message, signal);
    expect(reference).not.toMatch(/s3cret|127\.0\.0\.1/);
    const other = await open();
    expect(await other.edit("sam", reference, message, signal)).toBe(true);
    expect(await seen()).toMatchObject([{ text: expect.stringContaining("gpu-1 is off. Switch it on?\n3 pods wait") }]);
    expect(await other.edit("sam", reference, ended(message), signal)).toBe(true);
    expect(await seen()).toMatchObject(other.pages ? [] : [{ text: expect.stringContaining("back in service"), buttons: [] }]);
  });

  test("a check shows the person nothing", async () => {
    const { open, seen } = await start(handClock());
    await (await open()).check?.("sam", signal);
    expect(await seen()).toEqual([]);
  });

  test("a device's text arrives whole, and neither formats nor mentions", async () => {
    const { open, seen } = await start(handClock());
    const chat = await open();
    const texts = [markup, ...["*", "&", "機"].map((one) => one.repeat(longestText))];
    for (const text of texts) await chat.send("sam", question({ text, lines: [] }), signal);
    const all = (await seen()).map(({ text }) => text).join();
    for (const text of texts) expect(all).toContain(text);
    expect(all).not.toContain("‹markup›");
  });
}

/** What every service does when sending fails. */
export function failureContract(start: (clock: Clock) => Promise<Rig>, { idempotent }: { idempotent: boolean }): void {
  const limit = (rig: Rig, seconds: number) => rig.web.fail(() => rig.tooMany?.(seconds) ?? [429, {}, { "retry-after": String(seconds) }]);

  test("a wrong token names the key to correct", async () => {
    const chat = await (await start(handClock())).open("s3cret-wrong");
    expect(await failureOf(chat.send("sam", question(), signal))).toMatch(new RegExp(`(notify|people.sam).${chat.kind}`));
  });

  test("no error has a secret or the URL, even if the server repeats them", async () => {
    const { open, web } = await start(handClock());
    const chat = await open();
    const send = () => chat.send("sam", question(), signal).catch((error: unknown) => error);
    web.fail(({ body, headers, url }) => [500, [url.pathname, headers.authorization, body.slice(0, 60)]]);
    for (const error of [await send(), await web.close().then(send)]) {
      expect(error).toBeInstanceOf(LightsoutError);
      expect(inspect(error)).not.toMatch(/s3cret|127\.0\.0\.1/);
    }
  });

  test("a redirect is neither followed nor taken for success", async () => {
    const { open, web } = await start(handClock());
    web.fail(() => [307, {}, { location: `${web.url}/elsewhere` }]);
    expect(await failureOf((await open()).send("sam", question(), signal))).toContain("307");
    expect(web.requests).toHaveLength(1);
  });

  test("a message waits for as long as the service asks", async () => {
    const clock = handClock();
    const rig = await start(clock);
    limit(rig, 7);
    const sending = (await rig.open()).send("sam", question(), signal);
    await eventually(() => expect(clock.waits()).toContain(7000));
    rig.web.fail();
    clock.pass(7000);
    await sending;
    expect(await rig.seen()).toHaveLength(1);
  });

  test("during a long limit, sending fails without asking the service", async () => {
    const clock = handClock();
    const rig = await start(clock);
    const chat = await rig.open();
    limit(rig, 300);
    for (const message of [question(), question()]) expect(await failureOf(chat.send("sam", message, signal))).toContain("429");
    expect(rig.web.requests).toHaveLength(1);
    rig.web.fail();
    clock.pass(300_000);
    await chat.send("sam", question(), signal);
  });

  if (idempotent)
    test("a message that is sent again after a lost answer is shown once", async () => {
      const { open, seen, web } = await start(handClock());
      const [chat, message] = [await open(), question()];
      web.fail(({ body }) => (body.includes("gpu-1") ? "lost" : undefined));
      await failureOf(chat.send("sam", message, signal));
      expect(await seen()).toHaveLength(1);
      web.fail();
      await chat.send("sam", message, signal);
      expect(await seen()).toHaveLength(1);
    });
}
