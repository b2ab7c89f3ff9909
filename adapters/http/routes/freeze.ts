import { z } from "zod";
import { type Clock, freezeReleased, freezeRequested } from "#events";
import type { OperatorApi } from "../../operator/port.ts";
import { accepted as acceptedSchema, freeze as freezeSchema } from "../../operator/schema/fleet.ts";
import { json, type Route, route } from "../route.ts";
import { accepted, sendsEvent, submit } from "../submit.ts";
import { withHttpTimeout } from "../time.ts";

const freeze = z.strictObject({ reason: z.string().min(1) });
const release = z.strictObject({ reason: z.string().optional() });
const frozen = freezeSchema.nullable();
const changed = acceptedSchema.extend({
  frozen: frozen.describe("the active freeze"),
  before: frozen.exactOptional().describe("the previous freeze; absent if it could not be read"),
});

const timeoutMs = 2000;

/** The freeze that was in force before a change. Left out if it cannot be read within 2 s, because reading it must not hold up a freeze. */
const frozenBefore = (operator: OperatorApi, clock: Clock) =>
  withHttpTimeout(clock, timeoutMs, operator.frozen()).then(
    (found) => ({ before: found ?? null }),
    () => ({}),
  );

/**
 * Freezes and unfreezes everything. The responses contain the freeze in force and, in `before`, the previous one. A local STOP file cannot
 * be lifted here.
 */
export const freezeRoutes: readonly Route[] = [
  route({
    id: "showFreeze",
    tag: "fleet",
    method: "GET",
    path: "/v1/freeze",
    needs: "viewer",
    summary: "the active freeze, or null",
    responses: { 200: z.strictObject({ frozen }) },
    handle: async ({ operator }) => json({ frozen: (await operator.frozen()) ?? null }),
  }),
  route({
    ...sendsEvent("freeze", "fleet"),
    method: "POST",
    path: "/v1/freeze",
    summary: "blocks all actions",
    body: freeze,
    responses: { 202: changed },
    async handle(request) {
      const was = await frozenBefore(request.operator, request.clock);
      const event = await submit(request, { type: freezeRequested.type, data: request.body });
      return accepted(event, { frozen: (await request.operator.frozen()) ?? null, ...was });
    },
  }),
  route({
    ...sendsEvent("unfreeze", "fleet"),
    method: "DELETE",
    path: "/v1/freeze",
    summary: "allows actions again",
    notes: "Does not override a STOP file.",
    body: release,
    responses: { 202: changed },
    async handle(request) {
      const was = await frozenBefore(request.operator, request.clock);
      const event = await submit(request, { type: freezeReleased.type, data: request.body });
      return accepted(event, { frozen: (await request.operator.frozen()) ?? null, ...was });
    },
  }),
];
