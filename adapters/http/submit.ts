import { z } from "zod";
import type { Accepted, Incoming } from "#events";
import { accepted as acceptedSchema } from "../operator/schema/fleet.ts";
import { plannedRun } from "../operator/schema/plan.ts";
import { commandRole, planSubmission, submitEvent } from "../operator/submit.ts";
import { requireRole } from "./auth.ts";
import { headerId, idempotency, type Message } from "./cloudevent.ts";
import type { ErrorGroup } from "./openapi/errors.ts";
import { json, type RouteRequest, type RouteSpec } from "./route.ts";

/** The part of a request that says who sends an event. */
type Sender = Pick<RouteRequest, "operator" | "who" | "headers">;

/** The event as the runtime gets it. Its actor is the token's name, whatever the sender says. */
function incoming(request: Sender, message: Message): Incoming & { readonly actor: string } {
  const { type, data, source = "lightsout/http", time, cause } = message;
  const given = headerId(request.headers);
  const id = message.id ?? given;
  return {
    type,
    data,
    origin: "operator",
    source,
    actor: request.who.name,
    role: request.who.role,
    ...(request.who.program && { isProgram: true }),
    ...(id === undefined ? {} : { id }),
    ...(time === undefined ? {} : { time }),
    ...(cause === undefined ? {} : { cause }),
  };
}

/** What all routes that send an event have in common. */
export const sendsEvent = (id: string, tag: RouteSpec["tag"], ...more: readonly ErrorGroup[]) =>
  ({
    id,
    tag,
    needs: "operator",
    headers: idempotency,
    errors: ["event", ...more],
  }) as const;

/** What all routes with the query `plan` have in common, for a given body. */
export const plannable = <Body extends z.ZodType>(body: Body) => ({
  query: z.strictObject({ plan: z.boolean().default(false).describe("returns the plan without making changes") }),
  body,
  responses: { 200: z.strictObject({ plan: z.array(plannedRun) }), 202: acceptedSchema },
});

/** Sends an event with the rights of the request's token. The header `Idempotency-Key` is the event's id if the message has none. */
export const submit = async (request: Sender, message: Message): Promise<Accepted> =>
  submitEvent(request.operator, incoming(request, message), (role, what) => requireRole(request.who, role, what), message.isByName);

/** The response to an accepted event: 202, because a run does the work afterwards. */
export const accepted = ({ position: _, ...told }: Accepted, more: object = {}): Response => json({ ...told, ...more }, 202);

/** Sends the event, or with `?plan=true` returns what would follow and does nothing. */
export async function submitOrPlan(request: RouteRequest<{ readonly plan: boolean }>, message: Message): Promise<Response> {
  const { operator, query } = request;
  if (!query.plan) return accepted(await submit(request, message));
  // A plan calls the handler and shows what it reads, which is all that some commands do.
  const role = commandRole(operator, message.type);
  if (role) requireRole(request.who, role, "Planning this command");
  return json({ plan: await planSubmission(operator, incoming(request, message), message.isByName) });
}
