import type { Chat } from "#adapters/chat/port.ts";
import { type Recipient, recipientsOf } from "#adapters/notify/audience.ts";
import { listed } from "#events";
import type { Config } from "../../schema/schema.ts";
import { notifyPolicyOf } from "../../wire/notifier.ts";
import { openChats } from "../../wire/people.ts";
import { type DoctorFinding, failure, findings, ok, warning } from "./check.ts";

/**
 * Checks that somebody is notified and may answer, and that the services know the addresses. Sends no message and no heartbeat.
 *
 * @param isTrusted whether the running Lightsout may act, which `lightsout trust` can allow without the file
 */
export async function checkNotifications(config: Config, withinMs: number, isTrusted = false): Promise<readonly DoctorFinding[]> {
  const mayAct = isTrusted || config.machines.some(({ trust }) => trust !== "observe");
  const chats = await openChats(config);
  const addresses = await Promise.all(recipientsOf(chats).map((one) => checkAddress(one, withinMs)));
  return [...judgeLists(config, chats, mayAct), ...addresses.flat(), ...judgeHeartbeat(config, mayAct)];
}

const checkAddress = ({ chat, name, person }: Recipient, withinMs: number) =>
  findings(name, withinMs, async (signal) => {
    const seen = (await chat.check?.(person, signal)) ?? "cannot be checked without sending a message";
    return [ok(name, `${seen}. Try it with: lightsout notify test ${person}`)];
  });

function* judgeLists(config: Config, chats: readonly Chat[], mayAct: boolean): Iterable<DoctorFinding> {
  const { normal, roles, urgent, url } = notifyPolicyOf(config);
  const told = [...new Set([...urgent, ...normal])];
  if (told.length === 0) {
    if (mayAct)
      yield warning(
        "told",
        "Lightsout may act, but nobody is notified of approval requests or failures",
        "Add people to the configuration; see docs/how-to/notifications.md",
      );
    return;
  }
  for (const [list, people] of Object.entries({ urgent, normal })) {
    yield people.length > 0 ? ok(list, people.join(", ")) : warning(list, "nobody is on this list", `Add someone to notify.${list}`);
  }
  const canAnswer = (person: string) => roles.get(person) !== "viewer" && chats.some((chat) => chat.listen && chat.people.includes(person));
  if (!told.some(canAnswer)) {
    const todo = "Give one of them role: operator, and an address on a service that has buttons";
    yield warning("answers", `none of the recipients can approve from a notification: ${listed(told)}`, todo);
  }
  if (url === undefined)
    yield warning("links", "messages have no link to the dashboard", "Set http.url to a dashboard address that your phone can open");
}

function judgeHeartbeat(config: Config, mayAct: boolean): DoctorFinding[] {
  const { heartbeat } = config.notify;
  if (!heartbeat) {
    const seen = "Lightsout may act, but no heartbeat watches it: if Lightsout or its host stops, nobody is notified";
    const todo =
      "Set notify.heartbeat to a push URL of Uptime Kuma or healthchecks.io, unless Prometheus already alerts when Lightsout is down";
    return mayAct ? [warning("heartbeat", seen, todo)] : [];
  }
  const url = URL.parse(heartbeat.reveal());
  return url && /^https?:$/.test(url.protocol) && !url.username && !url.password
    ? [ok("heartbeat", `the URL at ${url.host} is valid, and was not called`)]
    : [failure("heartbeat", "notify.heartbeat must be a URL without credentials", "Copy the push URL from your monitor")];
}
