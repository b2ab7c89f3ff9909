import { z } from "zod";
import { attestationEnded, maxAttestationMs, milliseconds, offAttested } from "#events";
import { accepted as acceptedSchema } from "../../operator/schema/fleet.ts";
import { timestamp } from "../../operator/schema/run.ts";
import { ProblemError } from "../problem.ts";
import { type Route, route } from "../route.ts";
import { accepted, sendsEvent, submit } from "../submit.ts";
import { duration, timestampOf } from "../time.ts";

const attest = z.strictObject({ reason: z.string().min(1), for: duration.default("4h").describe("at most 24h") });
const withdraw = z.strictObject({ reason: z.string().min(1) });

/** A person's statement that a machine is off, with their name, a reason and an expiry. */
export const attestationRoutes: readonly Route[] = [
  route({
    ...sendsEvent("attestOff", "machines"),
    method: "POST",
    path: "/v1/machines/:name/attestation",
    summary: "records an operator's confirmation that the machine is off",
    notes: "Any sign of life from the machine cancels the confirmation.",
    body: attest,
    responses: {
      202: acceptedSchema.extend({
        until: timestamp,
        counts: z.boolean().describe("whether the confirmation is currently valid"),
        power: z.string().describe("the machine's power state"),
      }),
    },
    async handle(request) {
      const { reason, for: lasting } = request.body;
      if (milliseconds(lasting) > maxAttestationMs) {
        throw new ProblemError(422, "LO_HTTP_INVALID", `for: ${lasting} is longer than 24h`, {
          hint: "Check the machine again later, and confirm again",
        });
      }
      const until = timestampOf(request.operator.now() + milliseconds(lasting));
      const data = { machine: request.param("name"), reason, until };
      const event = await submit(request, { type: offAttested.type, data });
      return accepted(event, { until, ...(await request.operator.attested(data.machine)) });
    },
  }),
  route({
    ...sendsEvent("withdrawAttestation", "machines"),
    method: "DELETE",
    path: "/v1/machines/:name/attestation",
    summary: "withdraws the confirmation that the machine is off",
    body: withdraw,
    responses: { 202: acceptedSchema },
    handle: async (request) =>
      accepted(await submit(request, { type: attestationEnded.type, data: { machine: request.param("name"), ...request.body } })),
  }),
];
