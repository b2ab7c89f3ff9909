import { z } from "zod";
import { LightsoutError, unknownEvent } from "#events";
import type { EventFeed, FeedFilter, OperatorApi, PublicEvent } from "../../operator/port.ts";
import { component } from "../../operator/schema/component.ts";
import { eventFields } from "../../operator/schema/journal.ts";
import { timestamp } from "../../operator/schema/run.ts";
import { json, type Route, route } from "../route.ts";
import { lastEventId, resumeHeaders } from "../stream.ts";

const publicEvent = component<PublicEvent>()(
  "PublicEvent",
  z
    .strictObject({
      ...eventFields,
      time: timestamp,
      lsposition: z.int().describe("increases, with gaps"),
    })
    .describe("a CloudEvent of the public feed"),
);

const filter = z.strictObject({
  type: z.string().optional().describe("only events of these types; separated by commas"),
  machine: z.string().optional().describe("only events that name this machine"),
});

/** Refuses a misspelt filter, which would look like a quiet site. */
async function checkedFeed(operator: OperatorApi, { machine, type }: FeedFilter): Promise<EventFeed> {
  if (!operator.feed) throw new LightsoutError("LO_UNSUPPORTED", "This server has no event feed");
  const known = operator.events.map((event) => event.type);
  const unknown = type?.split(",").find((wanted) => !known.includes(wanted));
  if (unknown !== undefined) throw unknownEvent(unknown, known);
  // This throws the error for an unknown machine.
  if (machine !== undefined) await operator.held(machine);
  return operator.feed;
}

/** The public event feed. */
export const feedRoutes: readonly Route[] = [
  route({
    id: "followEvents",
    tag: "events",
    method: "GET",
    path: "/v1/events",
    needs: "viewer",
    summary: "the event feed as server-sent events",
    notes: "Starts now, or after `Last-Event-ID` if that header is sent. `id` is the event's `lsposition`.",
    query: filter,
    headers: resumeHeaders,
    responses: { 200: publicEvent },
    stream: true,
    errors: ["feed", "stream"],
    async handle({ headers, method, operator, query, streams, who }) {
      const feed = await checkedFeed(operator, query);
      // After a restore, a reader can be ahead of the store.
      const after = Math.min(lastEventId(headers) ?? Number.POSITIVE_INFINITY, await feed.position());
      if (method === "HEAD") return new Response("", { headers: { "content-type": "text/event-stream" } });
      return streams.send((write) => {
        // Lets a reader resume that is disconnected before its first event.
        write(`id: ${after}\n\n`);
        return feed.follow(query, after, (event) => write(`id: ${event.lsposition}\nevent: message\ndata: ${JSON.stringify(event)}\n\n`));
      }, who);
    },
  }),
  route({
    id: "listEvents",
    tag: "events",
    method: "GET",
    path: "/v1/events/recent",
    needs: "viewer",
    summary: "recent events of the feed, oldest first",
    notes: "Searches the last 5,000 events.",
    query: filter.extend({ limit: z.int().min(0).max(1000).default(20) }),
    responses: {
      200: z.strictObject({ events: z.array(publicEvent), position: z.int().describe("the `Last-Event-ID` to continue with") }),
    },
    errors: ["feed"],
    async handle({ operator, query }) {
      const feed = await checkedFeed(operator, query);
      return json(await feed.recent(query, query.limit));
    },
  }),
];
