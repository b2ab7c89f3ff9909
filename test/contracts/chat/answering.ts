import { expect, test } from "vitest";
import { longestText } from "#adapters/chat/port.ts";
import type { Clock } from "#events";
import { eventually } from "#test/eventually.ts";
import type { LabMessenger } from "#test/lab/messenger.ts";
import { type AnsweringRig, handClock, listening, markup, question, signal, startInbox } from "./rig.ts";

/** What every service does that listens. */
export function answeringContract(start: (clock: Clock) => Promise<AnsweringRig>): void {
  test("a press and a command arrive with their person, who gets the whole reply", async () => {
    const rig = await start(handClock());
    const chat = await rig.open();
    const reply = markup.padEnd(longestText, "*");
    const { got } = await listening(chat, () => reply);
    await chat.send("sam", question(), signal);
    await rig.press("Refuse");
    await eventually(() => expect(rig.replies()).toEqual([reply]));
    await rig.write("hold gpu-1 2h fan & fuse");
    await eventually(() => expect(rig.replies()).toEqual([reply, reply]));
    expect(got.map(({ from }) => from)).toEqual([rig.sam, rig.sam]);
    expect(got).toMatchObject([{ nonce: "no.1" }, { text: "hold gpu-1 2h fan & fuse", id: expect.any(String) }]);
  });

  test.for(["drop", "stall"] as const)("after a %s of the connection, commands arrive again, and none twice", async (fault) => {
    const clock = handClock();
    const rig = await start(clock);
    const { connections, got } = await listening(await rig.open());
    await rig.write("status");
    await eventually(() => expect(rig.replies()).toHaveLength(1));
    rig.web[fault]();
    if (fault === "stall") clock.pass(130_000);
    await clock.hurry(() => expect(connections()).toBe(2));
    await rig.write("runs");
    await eventually(() => expect(got.map(({ text }) => text)).toEqual(["status", "runs"]));
  });

  test("an outage is reported, tried less and less often, and reported as over", async () => {
    const clock = handClock();
    const { open, web } = await start(clock);
    web.fail(() => [503]);
    const { troubles } = startInbox(await open());
    await clock.hurry(() => expect(troubles).toHaveLength(4));
    expect(troubles[0]).toContain("503");
    expect(Math.min(...clock.waits())).toBeGreaterThanOrEqual(16_000);
    web.fail();
    clock.pass(20_000);
    await eventually(() => expect(troubles.at(-1)).toBeUndefined());
  });

  test("a token that may not listen is reported", async () => {
    const clock = handClock();
    const { troubles } = startInbox(await (await start(clock)).open("s3cret-wrong"));
    await clock.hurry(() => expect(troubles[0]).toMatch(/token/));
    expect(troubles[0]).not.toContain("s3cret");
  });
}

/** A service that also has the channel `team`, with sam and `kim` in it, and a channel that nobody has configured. */
export interface MessengerRig<Lab extends LabMessenger = LabMessenger> extends AnsweringRig {
  readonly web: Lab;
  readonly ids: { readonly sam: string; readonly kim: string; readonly team: string; readonly elsewhere: string };
}

/** What every service does that has users and channels. */
export function messengerContract(start: (clock: Clock) => Promise<MessengerRig>): void {
  test("a user's own entry wins, a member answers for the channel, and is a stranger elsewhere", async () => {
    const { ids, open, web } = await start(handClock());
    const { got } = await listening(await open());
    web.press({ user: ids.sam, channel: ids.team }, "own");
    web.press({ user: ids.kim, channel: ids.team }, "member");
    web.press({ user: ids.kim, channel: ids.elsewhere }, "elsewhere");
    web.press({ user: ids.kim }, "direct");
    await eventually(() => expect(web.replies).toHaveLength(4));
    expect(Object.fromEntries(got.map(({ from, nonce }) => [nonce, from]))).toEqual({
      own: { person: "sam", user: ids.sam },
      member: { person: "team", member: `name-${ids.kim}`, user: ids.kim },
      elsewhere: { user: ids.kim },
      direct: { user: ids.kim },
    });
  });

  test("presses are acknowledged in time while their replies take long", async () => {
    const clock = handClock();
    const { ids, open, web } = await start(clock);
    const slow = Promise.withResolvers<string>();
    const { got } = await listening(await open(), () => slow.promise);
    for (const nonce of ["one", "two"]) web.press({ user: ids.sam }, nonce);
    await eventually(() => expect(got).toHaveLength(2));
    clock.pass(2500);
    await eventually(() => expect(web.acknowledged.size).toBe(2));
    slow.resolve("Approved");
    await eventually(() => expect(web.replies).toEqual(["Approved", "Approved"]));
  });

  test("a channel gets all five buttons, and an edit tells that the message was deleted", async () => {
    const { ids, open, web } = await start(handClock());
    const [chat, message] = [await open(), question()];
    const reference = await chat.send("team", message, signal);
    expect([...web.messages.values()]).toMatchObject([{ to: ids.team, buttons: message.buttons.map(({ label }) => ({ label })) }]);
    expect(await chat.edit("sam", reference, message, signal)).toBe(false);
    web.messages.clear();
    expect(await chat.edit("team", reference, message, signal)).toBe(false);
  });

  test("a page on a host without a domain does not keep the message away", async () => {
    const { open, seen } = await start(handClock());
    const url = "https://nuc:7480/runs/1";
    await (await open()).send("sam", question({ url, buttons: [{ label: "Open", does: "open", url }] }), signal);
    expect(await seen()).toMatchObject([{ text: expect.stringContaining(url), buttons: [] }]);
  });
}
