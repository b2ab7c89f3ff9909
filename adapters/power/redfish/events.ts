import { DeviceError, isObject, UnsupportedError } from "#events";
import { at, type Fields, link, list, text, texts } from "../fields.ts";
import type { BmcEvent, BmcEvents, Subscription } from "../port.ts";
import { members } from "./collection.ts";
import { parse } from "./http.ts";
import { assertIdentity, type Expected } from "./identity.ts";
import { entryOf } from "./log-entry.ts";
import { accepted, type Reply } from "./reply.ts";
import type { Session } from "./session.ts";

/** The EventService of a BMC (DSP0266 12.1). */
export function createEvents(machine: string, session: Session, expect: Expected): BmcEvents {
  const { reads } = session;
  const readService = async (signal: AbortSignal) => {
    const { events, quirks } = await session.service(reads, signal);
    const body = events === undefined ? {} : (await reads.get(events, signal)).body;
    const collection = link(body, "Subscriptions");
    if (collection === undefined) throw new UnsupportedError(machine, "events", "its BMC has no event service");
    return { body, collection, quirks };
  };
  const checkIdentity = async (operation: string, signal: AbortSignal) =>
    assertIdentity(machine, operation, (await session.system(reads, signal)).system, expect);

  return {
    async subscriptions(signal) {
      const { body, collection, quirks } = await readService(signal);
      const subscriptions: Subscription[] = [];
      for (const id of await members(reads, collection, signal)) subscriptions.push(subscriptionOf(id, (await reads.get(id, signal)).body));
      const off = quirks.enableEvents ?? "Set ServiceEnabled of its EventService to true";
      return { subscriptions, ...(at(body, "ServiceEnabled") === false && { off }) };
    },
    async subscribe(Destination, signal, receiver) {
      const { body, collection, quirks } = await readService(signal);
      await checkIdentity("subscribe", signal);
      const offered = texts(body, "EventTypesForSubscription").filter((type) => ["Alert", "StatusChange"].includes(type));
      // Little that is optional is sent: iLO refuses DeliveryRetryPolicy, and others refuse an empty RegistryPrefixes.
      const plain = { Destination, Protocol: "Redfish", Context: "Lightsout" };
      const typed = { ...plain, EventTypes: quirks.eventTypes ?? (offered.length > 0 ? offered : ["Alert"]) };
      const send = (form: Fields): Promise<Reply> => reads.change({ method: "POST", path: collection, body: form, signal });
      // OpenBMC verifies the receiver unless it is told not to. Older services refuse the property.
      const post = async (form: Fields): Promise<Reply> => {
        const unverified = receiver?.selfSigned ? await send({ ...form, VerifyCertificate: false }) : undefined;
        return unverified && unverified.status !== 400 ? unverified : send(form);
      };
      // Services before Redfish 1.6 demand EventTypes, and some later ones refuse it (github.com/stmcginnis/gofish/pull/241).
      const [likely, other] = quirks.eventTypes || offered.length > 0 ? [typed, plain] : [plain, typed];
      const first = await post(likely);
      const last = first.status === 400 ? await post(other) : first;
      requireAccepted(last.status === 400 ? first : last, machine, "subscribe");
    },
    async unsubscribe(id, signal) {
      await checkIdentity("unsubscribe", signal);
      const reply = await reads.change({ method: "DELETE", path: id, signal });
      if (reply.status !== 404) requireAccepted(reply, machine, "unsubscribe");
    },
    parse: parseEvents,
  };
}

function requireAccepted(reply: Reply, target: string, operation: string): void {
  if (reply.status !== 403) return void accepted(reply, { target, operation, changes: true });
  // OpenBMC also answers 403 when it has no room (github.com/openbmc/bmcweb/issues/150).
  throw new DeviceError("LO_BMC_REFUSED", { target, operation, effect: "none" }, `the BMC answered ${reply.summary}`, {
    hint: "Allow the BMC user to manage event subscriptions, and check that the BMC's subscription limit is not reached",
  });
}

const subscriptionOf = (id: string, body: Fields): Subscription => ({
  id,
  destination: text(body, "Destination") ?? "",
  active: !/^Disabled$|Offline$/.test(text(body, "Status", "State") ?? ""),
  verifies: at(body, "VerifyCertificate") === true,
});

/** Some firmware calls the list `Alerts` (ironcore's metal-operator). `MessageSeverity` has replaced `Severity`. */
function parseEvents(sent: string): BmcEvent[] {
  const body = parse(sent);
  return [...list(body, "Events"), ...list(body, "Alerts")].filter(isObject).map((event) => {
    const code = text(event, "MessageId")?.slice(0, 200);
    const Message = text(event, "Message") ?? [code ?? "an event without a text", ...texts(event, "MessageArgs").slice(0, 10)].join(" ");
    const Severity = text(event, "MessageSeverity") ?? text(event, "Severity");
    return { ...entryOf({ MessageId: code, Message, Severity }), ...(code !== undefined && { code }) };
  });
}
