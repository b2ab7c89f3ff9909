import { z } from "zod";
import { recoveriesRequested, recoveryRequested } from "#events";
import { outage } from "../../operator/schema/fleet.ts";
import { json, type Route, route } from "../route.ts";
import { plannable, sendsEvent, submitOrPlan } from "../submit.ts";

const recover = z
  .strictObject({
    machines: z.array(z.string().min(1)).min(1).describe("one at a time, in this order"),
    reason: z.string().optional(),
    confirm: z.string().optional().describe("the machine's name, as confirmation; required if it runs Lightsout"),
  })
  .refine(({ confirm, machines }) => confirm === undefined || machines.length === 1, {
    path: ["confirm"],
    message: "confirm is for one machine: recover that machine in a separate request",
  })
  .meta({ not: { properties: { machines: { minItems: 2 } }, required: ["machines", "confirm"] } });

/** Lists lost machines, and recovers some at a person's request even if a storm or a budget holds their recovery back. */
export const recoverRoutes: readonly Route[] = [
  route({
    id: "showOutage",
    tag: "machines",
    method: "GET",
    path: "/v1/outage",
    needs: "viewer",
    summary: "the unresponsive machines, what they have in common, and what is being done about each",
    responses: { 200: outage },
    errors: ["cluster"],
    handle: async ({ operator }) => json(await operator.outage()),
  }),
  route({
    ...sendsEvent("recover", "machines"),
    method: "POST",
    path: "/v1/recover",
    summary: "recovers unresponsive machines one at a time, and stops at the first failure",
    notes: "A mass failure, a burst of failures or an exhausted budget does not block the recovery. All other guards apply.",
    ...plannable(recover),
    async handle(request) {
      const { machines, ...rest } = request.body;
      const [machine] = machines;
      if (machines.length === 1) return submitOrPlan(request, { type: recoveryRequested.type, data: { machine, ...rest } });
      return submitOrPlan(request, { type: recoveriesRequested.type, data: { machines, ...rest } });
    },
  }),
];
