import { headers } from "@nats-io/transport-node";
import { hourMs, type RuntimeContext, type SiteController, singleRecord } from "#events";
import type { EventFeed, PublicEvent } from "../operator/port.ts";
import type { NatsAddress } from "./dial.ts";
import { type Link, openLink } from "./link.ts";
import { feedSubject } from "./names.ts";
import { createReconnecting } from "./reconnecting.ts";

const positionRecord = singleRecord<{ readonly position: number }>("seen", "feed.position");
const saveEveryMs = 5000;
/** Subscribers act on what they get, so older events are skipped after an outage. */
const maxAgeMs = hourMs;
const headerBytes = 256;

/**
 * Publishes the public feed on NATS. It reads stored events page by page, over its own connection, so a slow server or subscriber costs no
 * memory and delays nothing else. The position advances when the server has confirmed a page.
 */
export function feedController(
  { clock, site, store }: Pick<RuntimeContext, "clock" | "site" | "store">,
  feed: EventFeed,
  address: NatsAddress,
): SiteController {
  const connection = createReconnecting(() => openLink(address, `lightsout-${site}-feed`));
  /** Set while this instance leads. */
  let position: number | undefined;
  /** The last event of the backlog after a start or an outage. Only a backlog is judged by age, because the store's clock may be wrong. */
  let backlogEnd = 0;
  let publishedAt = Number.NEGATIVE_INFINITY;
  let saved = { position: 0, at: clock.mono() };

  /** A new feed starts now. After a restore, the stored position can be ahead of the events. */
  const load = async (): Promise<number> => {
    const kept = (await positionRecord.get(store))?.position;
    const newest = await feed.position();
    if (kept !== undefined && kept <= newest) return kept;
    await save(newest);
    return newest;
  };
  const save = async (reached: number): Promise<void> => {
    await positionRecord.change(store, (kept) => (kept?.position === reached ? undefined : { position: reached }));
    saved = { position: reached, at: clock.mono() };
  };

  return {
    name: "nats-feed",
    task: "publish events on NATS",
    runsOn: "leader",
    // A stopping instance still leads, so no other instance would publish the events.
    outlivesWorker: true,
    everyMs: saveEveryMs,
    retryMs: 2000,
    gatherMs: 50,
    async watch({ wake }) {
      await load();
      const stop = await store.log.follow("events", ">", await feed.position(), () => position !== undefined && wake());
      return () => Promise.all([stop(), connection.close()]);
    },
    lead: () => async () => {
      const reached = position;
      position = undefined;
      if (reached !== undefined) await save(reached);
    },
    async reconcile({ signal }): Promise<number | undefined> {
      position ??= await load();
      const after = position;
      const link = await connection.get();
      if (clock.mono() - publishedAt > maxAgeMs) backlogEnd = await feed.position();
      const page = await feed.read(after);
      if (signal.aborted) return undefined;
      const events = page.events.filter(({ lsposition, time }) => lsposition > backlogEnd || clock.now() - Date.parse(time) <= maxAgeMs);
      for (const event of events) publish(link, site, event);
      if (events.length > 0) await link.confirm();
      position = page.position;
      publishedAt = clock.mono();
      if (position !== saved.position && clock.mono() - saved.at >= saveEveryMs) await save(position);
      return page.isLast ? undefined : 0;
    },
  };
}

/** Sends a structured CloudEvent. One that is too large for the server would block the feed, so it is sent without its data. */
function publish({ nc }: Link, site: string, event: PublicEvent): void {
  const header = headers();
  header.set("Content-Type", "application/cloudevents+json");
  header.set("Nats-Msg-Id", event.id);
  let text = JSON.stringify(event);
  if (nc.info && Buffer.byteLength(text) + headerBytes > nc.info.max_payload)
    text = JSON.stringify({ ...event, subject: event.subject.slice(0, 256), data: undefined, lstruncated: true });
  nc.publish(feedSubject(site, event.type, event.subject), text, { headers: header });
}
