import { describe, expect, test } from "vitest";
import { services } from "#adapters/chat/services.ts";
import { answeringContract, messengerContract } from "#test/contracts/chat/answering.ts";
import { handClock, question, signal } from "#test/contracts/chat/rig.ts";
import { deliveryContract, failureContract } from "#test/contracts/chat/sending.ts";
import { alertmanagerRig, discordRig, ntfyRig, pagerDutyRig, slackRig, telegramRig, webhookRig } from "./rigs.ts";

const messengers = { telegram: telegramRig, discord: discordRig, slack: slackRig };
const answering = { ntfy: ntfyRig, ...messengers };
const simulated = { ...answering, webhook: webhookRig, pagerduty: pagerDutyRig };
const all = { ...simulated, alertmanager: alertmanagerRig };

test("every service is tested", () => {
  expect(Object.keys(all)).toEqual(Object.keys(services));
});

describe.each(Object.entries(simulated))("%s", (_, start) => deliveryContract(start));
describe.each(Object.entries(all))("%s", (kind, start) => failureContract(start, { idempotent: kind !== "telegram" && kind !== "slack" }));
describe.each(Object.entries(answering))("%s", (_, start) => answeringContract(start));
describe.each(Object.entries(messengers))("%s", (_, start) => messengerContract(start));

test.for(["ntfy", "telegram", "discord"] as const)("on %s, only news makes no sound", async (kind) => {
  const { open, seen } = await all[kind](handClock());
  const chat = await open();
  for (const severity of ["urgent", "normal", "news"] as const) await chat.send("sam", question({ severity }), signal);
  expect((await seen()).map(({ silent }) => silent)).toEqual([false, false, true]);
});
