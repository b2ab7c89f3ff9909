import { describe, expect, test } from "vitest";
import { Secret } from "#adapters/values.ts";
import { ended, failureOf, handClock, listening, openChat, question, signal, startInbox, token } from "#test/contracts/chat/rig.ts";
import { eventually } from "#test/eventually.ts";
import { discordRig, ntfyRig, pagerDutyRig, slackRig, telegramRig, topic, webhookRig } from "./rigs.ts";

describe("ntfy", () => {
  test("neither Lightsout's own messages nor texts in the open topic are commands", async () => {
    const { open, replies, web, write } = await ntfyRig(handClock());
    const chat = await open();
    const { got } = await listening(chat, () => "freeze");
    await chat.send("sam", question({ text: "freeze", lines: [] }), signal);
    web.write(`${topic}-answers`, "release gpu-1");
    write("status");
    await eventually(() => expect(replies()).toHaveLength(1));
    write("runs");
    await eventually(() => expect(got).toMatchObject([{ text: "status" }, { text: "runs" }]));
    expect(JSON.stringify(web.history(topic))).not.toContain(token);
  });

  test("what is sent during a restart arrives with its age, and what was answered before does not", async () => {
    const clock = handClock();
    const { open, press, replies, write } = await ntfyRig(clock);
    const before = await listening(await open());
    await (await open()).send("sam", question(), signal);
    write("release gpu-1");
    await eventually(() => expect(replies()).toHaveLength(1));
    await before.stop();
    await press("Refuse");
    write("status");
    clock.pass(90_000);
    const { got } = await listening(await open());
    await eventually(() => expect(got).toMatchObject([{ nonce: "no.1" }, { text: "status", ageMs: 90_000 }]));
  });

  test("edits make no sound, and leave half of the daily limit for new messages", async () => {
    const { open, web } = await ntfyRig(handClock(), 6);
    const [chat, message] = [await open(), question()];
    const reference = await chat.send("sam", message, signal);
    for (const text of "abcdefgh") await chat.edit("sam", reference, { ...message, text }, signal);
    await chat.edit("sam", reference, { ...message, buttons: [] }, signal);
    await chat.edit("sam", reference, ended(message), signal);
    await chat.send("sam", question(), signal);
    expect(web.history(topic).map(({ priority }) => priority)).toEqual([5, 2, 2, 2, 2, 5]);
    expect(await failureOf(chat.send("sam", question(), signal))).toContain("daily message quota");
  });

  test("a wrong address fails for its person alone, and no token is sent in the clear", async () => {
    const { web } = await ntfyRig(handClock());
    const at = (url: string) => ({ url: new Secret(url), token: new Secret(token) });
    const chat = await openChat("ntfy", handClock(), { sam: at(`${web.url}/a`), kim: at("b"), lee: at("http://ntfy.example/c") });
    await chat.send("sam", question(), signal);
    expect(await failureOf(chat.send("kim", question(), signal))).toContain("people.kim.ntfy is not the URL of a topic");
    expect(await failureOf(chat.send("lee", question(), signal))).toContain("needs https");
  });
});

describe("Telegram", () => {
  test("only a person's own words to this bot are commands", async () => {
    const clock = handClock();
    const { ids, open, web } = await telegramRig(clock);
    const by = { user: ids.sam, channel: ids.team };
    const bot = { id: 5, is_bot: true, first_name: "Other" };
    web.write(by, "freeze", { forward_origin: { type: "hidden_user" } });
    web.write(by, "freeze", { sender_chat: { id: Number(ids.team) } });
    for (const more of [{ from: bot }, { via_bot: bot }, { text: "freeze it?" }, { text: undefined }]) web.write(by, "freeze", more);
    web.write(by, "freeze@other_bot");
    web.write(by, "why@Lab_bot gpu-1");
    clock.pass(3_600_000);
    const { got } = await listening(await open());
    await eventually(() => expect(got).toMatchObject([{ text: "why gpu-1" }]));
    expect(got[0]?.ageMs).toBeGreaterThanOrEqual(3_600_000);
  });

  test.for([{ type: "supergroup", username: "open_to_all" }, { type: "channel" }])("a reader of %o is a stranger", async (chat) => {
    const { ids, open, web } = await telegramRig(handClock());
    const { got } = await listening(await open());
    web.press({ user: ids.kim }, "yes", { message: { chat: { id: Number(ids.team), ...chat } } });
    await eventually(() => expect(got).toEqual([{ from: { user: ids.kim }, nonce: "yes" }]));
  });

  test("two sites with one bot are told so", async () => {
    const clock = handClock();
    const { open } = await telegramRig(clock);
    const sites = [startInbox(await open()), startInbox(await open())];
    await clock.hurry(() => expect(sites.flatMap(({ troubles }) => troubles).join()).toContain("Another program uses this bot"));
  });
});

describe("Discord", () => {
  test("a resumed session brings the missed press, but not one that Discord has shown as failed", async () => {
    const clock = handClock();
    const { ids, open, web } = await discordRig(clock);
    const { got } = await listening(await open());
    web.stall();
    web.press({ user: ids.sam }, "late");
    clock.pass(4000);
    web.press({ user: ids.sam }, "missed");
    web.drop();
    await clock.hurry(() => expect(web.replies).toEqual(["got missed"]));
    expect(got).toHaveLength(1);
    expect(web.gateway.logins).toEqual(["identify", "resume"]);
  });

  test("a session that Discord has forgotten is replaced without reporting a failure", async () => {
    const clock = handClock();
    const { open, web } = await discordRig(clock);
    const { troubles } = await listening(await open());
    web.gateway.askToReconnect();
    web.gateway.forgetSession();
    await clock.hurry(() => expect(troubles).toEqual([undefined, undefined]));
    expect(web.gateway.logins).toEqual(["identify", "identify"]);
  });

  test("a guest does not answer for the channel", async () => {
    const { ids, open, web } = await discordRig(handClock());
    const { got } = await listening(await open());
    web.press({ user: ids.kim, channel: ids.team }, "yes", { member: { user: { id: ids.kim, username: "kim" }, flags: 16 } });
    await eventually(() => expect(got).toEqual([{ from: { user: ids.kim }, nonce: "yes" }]));
  });
});

describe("Slack", () => {
  test.for([
    ["a guest", "U00000KIM", { is_restricted: true }],
    ["a member of another workspace", "U00000KIM", { team_id: "T2" }],
    ["a bot", "U00000KIM", { is_bot: true }],
    ["somebody who has not joined", "U00000LEE", {}],
  ] as const)("%s does not answer for the channel", async ([, user, profile]) => {
    const { ids, open, web } = await slackRig(handClock());
    const { got } = await listening(await open());
    web.profiles.set(user, profile);
    web.press({ user, channel: ids.team }, "yes");
    await eventually(() => expect(got).toEqual([{ from: { user }, nonce: "yes" }]));
  });

  test("a member who cannot be checked is told that nothing was done", async () => {
    const { ids, open, web } = await slackRig(handClock());
    const { got } = await listening(await open());
    web.fail(({ url }) => (url.pathname === "/users.info" ? [500] : undefined));
    web.press({ user: ids.kim, channel: ids.team }, "yes");
    await eventually(() => expect(web.replies[0]).toContain("Nothing was done"));
    expect(got).toEqual([]);
  });

  test("after a refresh, a repeated command and a link are acknowledged, but not passed on", async () => {
    const clock = handClock();
    const { ids, open, web } = await slackRig(clock);
    const { got, troubles } = await listening(await open());
    web.write({ user: ids.sam }, "freeze", { trigger_id: "1" });
    await eventually(() => expect(web.acknowledged.size).toBe(1));
    web.disconnect("refresh_requested");
    await clock.hurry(() => expect(troubles).toEqual([undefined, undefined]));
    web.write({ user: ids.sam }, "freeze", { trigger_id: "1" });
    web.press({ user: ids.sam }, "", { actions: [{ action_id: "open-2" }] });
    await eventually(() => expect(web.acknowledged.size).toBe(3));
    expect(got).toHaveLength(1);
  });

  test("a command arrives between the announcement of a refresh and the new connection", async () => {
    const { ids, open, web } = await slackRig(handClock());
    const { got, troubles } = await listening(await open());
    web.disconnect("warning");
    for (const count of [1, 2]) {
      web.write({ user: ids.sam }, "status");
      await eventually(() => expect([got.length, web.acknowledged.size]).toEqual([count, count]));
    }
    expect(troubles).toEqual([undefined]);
  });

  test("a channel without the bot says how to invite it", async () => {
    const chat = await (await slackRig(handClock())).open();
    expect(await failureOf(chat.send("uninvited", question(), signal))).toMatch(/#hall-3.*\/invite/);
  });
});

test.for([
  { name: "Discord", start: discordRig, beatMs: 41_250, silenceMs: 82_500 },
  { name: "Slack", start: slackRig, beatMs: 15_000, silenceMs: 45_000 },
])("a quiet connection to $name stays open, and closes at the stop even if it is dead", async ({ beatMs, silenceMs, start }) => {
  const clock = handClock();
  const { open, web } = await start(clock);
  const closed = new Promise((done) => web.server.once("upgrade", (_, socket) => socket.once("end", done).once("close", done)));
  const { stop, troubles } = await listening(await open());
  for (let beat = 0; beat < 8; beat += 1) {
    clock.pass(beatMs);
    await eventually(() => expect(clock.waits().toSorted()).toEqual([beatMs, silenceMs]));
  }
  expect(troubles).toEqual([undefined]);
  web.stall();
  await stop();
  await closed;
  expect(clock.waits()).toEqual([]);
});

test("PagerDuty does not page again for an alert that a person has resolved", async () => {
  const { open, web } = await pagerDutyRig(handClock());
  const [chat, message] = [await open(), question()];
  const reference = await chat.send("sam", message, signal);
  expect(web.alerts.get(message.id)).toMatchObject({ payload: { severity: "critical" }, links: [{ href: message.url }] });
  web.alerts.clear();
  await chat.edit("sam", reference, { ...message, lines: ["4 pods wait"] }, signal);
  expect(web.alerts.size).toBe(0);
});

test("a webhook has the documented fields, and no nonce", async () => {
  const { open, web } = await webhookRig(handClock());
  const { buttons, ...fields } = { ...question(), help: "lightsout help problem question" };
  await (await open()).send("sam", { ...fields, buttons }, signal);
  const data = { ...fields, site: "closet", person: "sam" };
  expect(JSON.parse(web.requests[0]?.body ?? "")).toEqual({ type: "message.sent", timestamp: expect.any(String), data });
});
