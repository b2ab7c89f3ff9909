import { request } from "node:https";
import type { Personality } from "./redfish-personalities.ts";
import { pathsOf } from "./redfish-resources.ts";
import type { Answer, BmcRequest } from "./redfish-service.ts";

type Document = Record<string, unknown>;

/** The EventService of a simulated BMC (DSP0266 12.1). It sends only what a test or SubmitTestEvent gives it. */
export interface LabEvents {
  enabled: boolean;
  /** By path. */
  readonly subscriptions: Map<string, Document>;
  /** Posts the events to each enabled subscription, and returns the statuses. One that cannot be delivered is disabled, as iDRAC does. */
  send(...events: Document[]): Promise<number[]>;
  /** `undefined` for a request to another service. */
  answer(request: BmcRequest): Answer | undefined;
}

/** The limit of OpenBMC. */
const most = 20;
const bare = (path: string) => path.replace(/\/$/, "");

export function createLabEvents(personality: Personality, error: (status: number, id: string, message: string) => Answer): LabEvents {
  const { at } = pathsOf(personality);
  const { refuses = [], types } = personality.events ?? {};
  const [service, all] = [at("EventService"), at("EventService", "Subscriptions")];
  const submit = at("EventService", "Actions", "EventService.SubmitTestEvent");
  const subscriptions = new Map<string, Document>();
  let ids = 0;

  const create = (body: Document): Answer => {
    const missing = ["Destination", "Protocol"].find((name) => !(name in body));
    if (missing) return error(400, "Base.1.8.PropertyMissing", `The property ${missing} is required.`);
    const unknown = refuses.find((name) => name in body);
    if (unknown) return error(400, "Base.1.8.PropertyUnknown", `The property ${unknown} is not in the list of valid properties.`);
    if (subscriptions.size >= most) return error(403, "Base.1.8.EventSubscriptionLimitExceeded", "There are too many subscriptions.");
    ids += 1;
    const path = at("EventService", "Subscriptions", String(ids));
    const defaults = personality.verifiesReceiver && { VerifyCertificate: true };
    subscriptions.set(path, {
      "@odata.id": path,
      Id: String(ids),
      Name: "Subscription",
      ...defaults,
      ...body,
      Status: { State: "Enabled" },
    });
    return { status: 201, headers: { Location: path }, body: subscriptions.get(path) };
  };
  const describe = () => ({
    ...{ "@odata.id": service, Id: "EventService", Name: "Event Service", ServiceEnabled: events.enabled },
    EventTypesForSubscription: types,
    Subscriptions: { "@odata.id": all },
    Actions: { "#EventService.SubmitTestEvent": { target: submit } },
  });
  const deliver = async (subscription: Document, Events: Document[]) => {
    const body = { "@odata.type": "#Event.v1_4_0.Event", Id: "1", Name: "Events", Context: subscription.Context, Events };
    // No receiver in the lab has a certificate that a BMC trusts. OpenBMC deletes a subscription whose deliveries fail.
    if (personality.verifiesReceiver && subscription.VerifyCertificate) {
      subscriptions.delete(String(subscription["@odata.id"]));
      return 0;
    }
    const status = await post(String(subscription.Destination), JSON.stringify(body));
    if (status < 200 || status >= 300) subscription.Status = { State: "Disabled" };
    return status;
  };
  const events: LabEvents = {
    enabled: true,
    subscriptions,
    send(...sent) {
      const enabled = [...subscriptions.values()].filter(({ Status }) => events.enabled && (Status as Document).State === "Enabled");
      return Promise.all(enabled.map((subscription) => deliver(subscription, sent)));
    },
    answer({ body = {}, method, path }) {
      const is = (verb: string, where: string) => method === verb && bare(path) === bare(where);
      if (is("GET", service)) return { status: 200, body: describe() };
      if (is("GET", all))
        return { status: 200, body: { Name: "Subscriptions", Members: [...subscriptions.keys()].map((id) => ({ "@odata.id": id })) } };
      if (is("POST", all)) return create(body as Document);
      if (is("POST", submit)) {
        void events.send(body as Document);
        return { status: 204 };
      }
      for (const [id, subscription] of subscriptions) {
        if (is("GET", id)) return { status: 200, body: subscription };
        if (is("DELETE", id) && subscriptions.delete(id)) return { status: 204 };
      }
      return path.startsWith(all) ? error(404, "Base.1.8.ResourceMissingAtURI", `${path} was not found.`) : undefined;
    },
  };
  return events;
}

/** Sends a request as a BMC that verifies no certificate. Returns the status, or 0 if there is no answer. */
export const post = (url: string, body: string, method = "POST"): Promise<number> =>
  new Promise((resolve) => {
    const options = { method, rejectUnauthorized: false, headers: { "content-type": "application/json" } };
    request(url, options, (response) => resolve(response.resume().statusCode ?? 0))
      .on("error", () => resolve(0))
      .end(body);
  });
