import { Cron } from "croner";
import type { Chat } from "#adapters/chat/port.ts";
import { finderOf } from "#adapters/inventory/mod.ts";
import type { Inventory } from "#adapters/inventory/port.ts";
import type { NotifierContext, NotifyPolicy } from "#adapters/notify/context.ts";
import { notifierController } from "#adapters/notify/notifier.ts";
import { createHeartbeat } from "#adapters/notify/watchdog.ts";
import { redactDifferences, redactedFor } from "#adapters/operator/port.ts";
import { memoize, milliseconds, type SiteController } from "#events";
import { leastGraceMs } from "#functions/recovery/controllers/grace.ts";
import { formatIsoTimes } from "#plain";
import { notifyLists } from "../schema/people.ts";
import { createQuietUntil } from "../schema/quiet.ts";
import type { Config } from "../schema/schema.ts";
import { ingressName } from "./ingress.ts";

interface Parts extends Pick<NotifierContext, "runtime" | "operator" | "chats"> {
  readonly inventory: Inventory;
  readonly everyMs?: number;
  readonly crashes?: { allowsHeartbeat(detectionMs: number, signal: AbortSignal): Promise<boolean> } | undefined;
}

/** Creates the notifier. A site without addresses and without a heartbeat does not load this file. */
export function tellPeople(config: Config, { crashes, everyMs, inventory, ...parts }: Parts): SiteController {
  const { heartbeat } = config.notify;
  const detectionMs = Math.max(milliseconds(config.grace), leastGraceMs);
  const context: NotifierContext = {
    runtime: parts.runtime,
    operator: redactedFor("viewer", parts.operator),
    chats: parts.chats.map(withoutValues),
    policy: notifyPolicyOf(config),
    placeOf: finderOf(inventory),
    ingressOf: ingressName,
    heartbeat: heartbeat && createHeartbeat(heartbeat),
    allowsHeartbeat: crashes && ((signal) => crashes.allowsHeartbeat(detectionMs, signal)),
  };
  return notifierController(context, everyMs);
}

/** A chat service reads every message, so it gets only what a viewer may see, whatever the role of the recipient. */
const withoutValues = (chat: Chat): Chat => ({
  ...chat,
  send: (person, message, signal) => chat.send(person, redactDifferences(message, "viewer"), signal),
  edit: (person, reference, message, signal) => chat.edit(person, reference, redactDifferences(message, "viewer"), signal),
});

/** Who is told what and when, with the defaults of the lists. */
export function notifyPolicyOf({ http, notify, people, quiet = [], timezone }: Config): NotifyPolicy {
  const mornings = new Cron("0 9 * * *", { timezone });
  const local = new Intl.DateTimeFormat("en-GB", { timeZone: timezone, weekday: "short", hour: "2-digit", minute: "2-digit" });
  const dated = new Intl.DateTimeFormat("en-GB", { timeZone: timezone, dateStyle: "medium", timeStyle: "short" });
  const quietUntil = memoize(createQuietUntil(quiet, timezone), 10);
  const lists = notifyLists(people, notify);
  return {
    roles: new Map(Object.entries(people).map(([name, { role }]) => [name, role])),
    ...lists,
    recoveries: notify.news ?? lists.normal,
    escalateMs: milliseconds(notify.escalateAfter),
    url: http.url,
    quietUntil: (now) => quietUntil(now - (now % 60_000)),
    nextMorning: memoize((time: number) => mornings.nextRun(new Date(time))?.getTime() ?? time, 1000),
    localTime: (time) => local.format(time),
    withLocalTimes: (text) => formatIsoTimes(text, dated.format),
  };
}
