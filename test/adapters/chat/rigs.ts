import { expect } from "vitest";
import { Secret } from "#adapters/values.ts";
import { verifyWebhook } from "#adapters/webhook-signature.ts";
import type { Clock } from "#events";
import type { MessengerRig } from "#test/contracts/chat/answering.ts";
import { type AnsweringRig, forTest, openChat, type Rig, token } from "#test/contracts/chat/rig.ts";
import { startDiscord } from "#test/lab/discord.ts";
import type { LabMessenger } from "#test/lab/messenger.ts";
import { startNtfy } from "#test/lab/ntfy.ts";
import { startPagerDuty } from "#test/lab/pagerduty.ts";
import { startSlack } from "#test/lab/slack.ts";
import { startTelegram } from "#test/lab/telegram.ts";
import { startWebService } from "#test/lab/web-service.ts";

export const topic = "s3cret-topic";
const onlyText = (text = "") => ({ text, silent: false, buttons: [] });

export async function ntfyRig(clock: Clock, quota = 1000) {
  const web = await forTest(startNtfy({ clock, token, quota }));
  const address = { url: new Secret(`${web.url}/${topic}`), perDay: String(quota) };
  return {
    web,
    sam: { person: "sam" },
    open: (given = token) => openChat("ntfy", clock, { sam: { ...address, token: new Secret(given) } }),
    seen: () =>
      web
        .notifications(topic)
        .map(({ actions = [], message, priority = 3 }) => ({ text: message, silent: priority < 3, buttons: actions })),
    press: (label) => web.press(web.notifications(topic)[0] ?? expect.unreachable(), label),
    write: (text) => web.write(topic, text),
    replies: () => web.history(topic).flatMap((one) => (one.sequence_id?.startsWith("re-") ? [one.message] : [])),
  } satisfies AnsweringRig;
}

function messengerRig<Lab extends LabMessenger>(web: Lab, ids: MessengerRig["ids"], own: Pick<Rig, "open" | "tooMany">): MessengerRig<Lab> {
  const seen = () => [...web.messages.values()].filter(({ to }) => to === ids.sam);
  return {
    ...{ web, ids, seen, ...own },
    sam: { person: "sam", user: ids.sam },
    press: (label) => web.press({ user: ids.sam }, seen()[0]?.buttons.find((one) => one.label === label)?.nonce ?? expect.unreachable()),
    write: (text) => web.write({ user: ids.sam }, text),
    replies: () => web.replies,
  };
}

export async function telegramRig(clock: Clock) {
  const ids = { sam: "48151623", kim: "42", team: "-1001234567890", elsewhere: "-1009" };
  const web = await forTest(startTelegram(token, clock));
  return messengerRig(web, ids, {
    open: (given = token) => openChat("telegram", clock, { sam: ids.sam, team: ids.team }, { token: new Secret(given), api: web.url }),
    tooMany: (seconds) => [429, { ok: false, error_code: 429, description: "Too Many Requests", parameters: { retry_after: seconds } }],
  });
}

export async function discordRig(clock: Clock) {
  const ids = { sam: "100000000000000001", kim: "100000000000000002", team: "100000000000000003", elsewhere: "100000000000000004" };
  const web = await forTest(startDiscord(token, [ids.team, ids.elsewhere], clock));
  return messengerRig(web, ids, {
    open: (given = token) => openChat("discord", clock, { sam: ids.sam, team: ids.team }, { token: new Secret(given), api: web.url }),
    tooMany: (seconds) => [429, { message: "You are being rate limited.", retry_after: seconds, global: false }],
  });
}

export async function slackRig(clock: Clock) {
  const ids = { sam: "U00000SAM", kim: "U00000KIM", team: "C0000TEAM", elsewhere: "C0000ELSE" };
  const channels = [
    { id: ids.elsewhere, name: "random", members: [ids.kim] },
    { id: ids.team, name: "hall-2", members: [ids.sam, ids.kim] },
  ];
  const web = await forTest(startSlack({ app: `xapp-${token}`, bot: `xoxb-${token}` }, channels));
  const people = { sam: ids.sam, team: "#hall-2", uninvited: "#hall-3" };
  return messengerRig(web, ids, {
    open: (given = token) =>
      openChat("slack", clock, people, { app: new Secret(`xapp-${given}`), bot: new Secret(`xoxb-${given}`), api: web.url }),
  });
}

export async function pagerDutyRig(clock: Clock) {
  const web = await forTest(startPagerDuty(token));
  return {
    web,
    open: (given = token) => openChat("pagerduty", clock, { sam: { key: new Secret(given), api: web.url } }),
    seen: () => [...web.alerts.values()].map(({ payload }) => onlyText(payload.custom_details.description)),
  } satisfies Rig;
}

/** A receiver that checks signatures, and drops a delivery whose id it knows. */
export async function webhookRig(clock: Clock): Promise<Rig> {
  const deliveries = new Set<string>();
  const shown: { id: string; text: string; lines: string[] }[] = [];
  const receiver = startWebService(({ body, headers }) => {
    const checked = verifyWebhook(new Secret(token), { body, now: clock.now(), headers: new Headers(headers as Record<string, string>) });
    if ("refused" in checked) return [401, checked];
    if (deliveries.has(checked.id)) return [204];
    deliveries.add(checked.id);
    const { data, type } = JSON.parse(body);
    shown[type === "message.sent" ? shown.length : shown.findIndex(({ id }) => id === data.id)] = data;
    return [204];
  });
  const web = await forTest(receiver);
  return {
    web,
    open: (given = token) => openChat("webhook", clock, { sam: { url: new Secret(`${web.url}/s3cret-path`), secret: new Secret(given) } }),
    seen: () => shown.map(({ lines, text }) => onlyText([text, ...lines].join("\n"))),
  };
}

/** Only takes alerts, for the faults. What becomes of them is tested with the real Alertmanager. */
export async function alertmanagerRig(clock: Clock): Promise<Rig> {
  const alerts = new Map<string, string>();
  const receiver = startWebService(({ body, headers }) => {
    if (headers.authorization !== `Bearer ${token}`) return [401];
    for (const { annotations, labels } of JSON.parse(body)) alerts.set(JSON.stringify(labels), annotations.description);
    return [200];
  });
  const web = await forTest(receiver);
  return {
    web,
    open: (given = token) => openChat("alertmanager", clock, { sam: { url: web.url, token: new Secret(given) } }),
    seen: () => [...alerts.values()].map(onlyText),
  };
}
