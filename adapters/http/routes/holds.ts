import { z } from "zod";
import { holdReleased, holdRequested, milliseconds } from "#events";
import type { Held, OperatorApi } from "../../operator/port.ts";
import { accepted as acceptedSchema, hold as holdSchema } from "../../operator/schema/fleet.ts";
import { timestamp } from "../../operator/schema/run.ts";
import { json, type Route, route } from "../route.ts";
import { accepted, sendsEvent, submit } from "../submit.ts";
import { duration, timestampOf } from "../time.ts";

const scope = z.enum(["machine", "pool", "rack", "all"]);
const hold = z
  .strictObject({
    scope,
    name: z.string().min(1),
    reason: z.string().min(1),
    until: z.iso.datetime().optional(),
    for: duration.optional(),
  })
  .refine((given) => given.until === undefined || given.for === undefined, "specify either until or for, not both")
  .meta({ not: { required: ["until", "for"] } });

/** Sets and releases holds. Releasing a machine also lifts its quarantine; `before` lists what there was to release. */
export const holdRoutes: readonly Route[] = [
  route({
    id: "listHolds",
    tag: "fleet",
    method: "GET",
    path: "/v1/holds",
    needs: "viewer",
    summary: "the active holds on machines, pools and racks",
    responses: { 200: z.strictObject({ holds: z.array(holdSchema) }) },
    handle: async ({ operator }) => json({ holds: await operator.holds() }),
  }),
  route({
    ...sendsEvent("hold", "fleet"),
    method: "POST",
    path: "/v1/holds",
    summary: "keeps Lightsout from acting on a machine, a pool or a rack",
    body: hold,
    responses: { 202: acceptedSchema.extend({ until: timestamp.exactOptional() }) },
    async handle(request) {
      const { for: lasting, until, ...rest } = request.body;
      const end = lasting === undefined ? until : timestampOf(request.operator.now() + milliseconds(lasting));
      const data = { ...rest, ...(end === undefined ? {} : { until: end }) };
      return accepted(await submit(request, { type: holdRequested.type, data }), end === undefined ? {} : { until: end });
    },
  }),
  route({
    ...sendsEvent("release", "fleet"),
    method: "DELETE",
    path: "/v1/holds/:scope/:name",
    summary: "releases a hold, and for a machine also its quarantine",
    params: z.strictObject({ scope }),
    body: z.strictObject({}),
    responses: {
      202: acceptedSchema.extend({
        before: z.array(z.string()).exactOptional().describe("what was released"),
        still: z.array(z.string()).exactOptional().describe("the holds that still apply to the machine"),
      }),
    },
    async handle(request) {
      const data = { scope: request.param("scope"), name: request.param("name") };
      const held = await heldNow(request.operator, data.scope, data.name).catch(() => undefined);
      const event = await submit(request, { type: holdReleased.type, data });
      const still = data.scope === "machine" ? held?.others : undefined;
      return accepted(event, { ...(held && { before: held.own }), ...(still && { still }) });
    },
  }),
];

/** What holds the machine, pool or rack now, in words. */
async function heldNow(operator: OperatorApi, scope: string, name: string): Promise<Held> {
  if (scope === "machine") return operator.held(name);
  const mine = (await operator.holds()).filter((hold) => hold.scope === scope && hold.name === name);
  return { own: mine.map(({ reason, by }) => `hold: ${reason} (${by})`), others: [] };
}
