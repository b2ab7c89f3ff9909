import { z } from "zod";
import { trustChanged } from "#events";
import { accepted as acceptedSchema, scorecard } from "../../operator/schema/fleet.ts";
import { json, type Route, route } from "../route.ts";
import { accepted, sendsEvent, submit } from "../submit.ts";

const trust = z.strictObject({ scope: z.enum(["machine", "pool"]), name: z.string().min(1), trust: z.enum(["observe", "ask", "auto"]) });

/** How much a machine or a pool lets Lightsout do. */
export const trustRoutes: readonly Route[] = [
  route({
    ...sendsEvent("setTrust", "fleet"),
    method: "POST",
    path: "/v1/trust",
    needs: "admin",
    summary: "sets the trust level of a machine or a pool",
    body: trust,
    responses: { 202: acceptedSchema },
    handle: async (request) => accepted(await submit(request, { type: trustChanged.type, data: request.body })),
  }),
];

/** What Lightsout would have done where it only observes, and what happened afterwards. */
export const shadowRoutes: readonly Route[] = [
  route({
    id: "shadow",
    tag: "fleet",
    method: "GET",
    path: "/v1/shadow",
    needs: "viewer",
    summary: "the scorecard: what Lightsout would have done recently for machines in observe mode, and what happened afterwards",
    query: z.strictObject({ days: z.int().min(1).max(90).default(14) }),
    responses: { 200: scorecard },
    handle: async ({ operator, query }) => json(await operator.shadow(query.days)),
  }),
];
