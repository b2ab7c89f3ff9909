import { z } from "zod";
import { accepted as acceptedSchema, deadLetters } from "../../operator/schema/fleet.ts";
import { eventBodies, readMessage } from "../cloudevent.ts";
import { ProblemError } from "../problem.ts";
import { json, type Route, route } from "../route.ts";
import { accepted, plannable, sendsEvent, submit, submitOrPlan } from "../submit.ts";

/** Accepts events. */
export const eventRoutes: readonly Route[] = [
  route({
    ...sendsEvent("sendEvent", "events", "unfinished", "run", "inventory", "problem"),
    method: "POST",
    path: "/v1/events",
    summary: "sends an event",
    notes:
      "As `{type, data, id?}`, or as a CloudEvent: structured (`application/cloudevents+json`), or binary, with `ce-specversion`, " +
      "`ce-id`, `ce-source`, `ce-type` and `ce-time` as headers and only the data as the body. " +
      "A structured event may have its JSON data in `data_base64`.",
    ...plannable(z.unknown()),
    bodies: eventBodies,
    handle: async (request) => submitOrPlan(request, { ...readMessage(request.headers, request.body), isByName: true }),
  }),
];

const seq = z.string().regex(/^[1-9]\d{0,14}$/);
const page = z.strictObject({
  limit: z.int().min(1).max(1000).default(100),
  before: z.int().min(1).optional().describe("only dead letters with a lower number"),
});

/** Dead letters: events that could not start a run, or whose run failed. */
export const deadRoutes: readonly Route[] = [
  route({
    id: "listDeadLetters",
    tag: "events",
    method: "GET",
    path: "/v1/dead",
    needs: "viewer",
    summary: "dead letters, newest first",
    query: page,
    responses: { 200: deadLetters },
    handle: async ({ operator, query }) => json(await operator.dead(query)),
  }),
  route({
    ...sendsEvent("replayDeadLetter", "events", "letter", "unfinished", "run", "problem"),
    method: "POST",
    path: "/v1/dead/:seq/replay",
    summary: "sends a dead letter's event again, as a new one",
    params: z.strictObject({ seq }),
    body: z.strictObject({}),
    responses: { 202: acceptedSchema },
    async handle(request) {
      const given = seq.safeParse(request.param("seq"));
      if (given.success)
        return accepted(
          await submit(request, { isByName: true, ...(await request.operator.deadEvent(Number(given.data))), source: "lightsout/replay" }),
        );
      throw new ProblemError(404, "LO_DEAD_UNKNOWN", `"${request.param("seq")}" is not the number of a dead letter`, {
        hint: "GET /v1/dead lists them",
      });
    },
  }),
];
