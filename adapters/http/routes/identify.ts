import { z } from "zod";
import { milliseconds } from "#events";
import { ProblemError } from "../problem.ts";
import { json, type Route, route } from "../route.ts";
import { duration } from "../time.ts";

/** IPMI counts the seconds of Chassis Identify in one byte (IPMI 2.0, 28.5). */
const longest = "4m";
const identify = z
  .strictObject({
    for: duration
      .meta({ examples: ["30s", "2m"] })
      .optional()
      .describe("at most 4m; default 30s"),
    off: z.boolean().optional(),
  })
  .refine((given) => given.off !== true || given.for === undefined, "specify either off or for, not both")
  .meta({ not: { properties: { off: { const: true } }, required: ["off", "for"] } });

/** Blinks a machine's locator light, to find the machine in its rack. */
export const identifyRoutes: readonly Route[] = [
  route({
    id: "identifyMachine",
    tag: "machines",
    method: "POST",
    path: "/v1/machines/:name/identify",
    needs: "operator",
    summary: "blinks the machine's locator light",
    notes: "No guard applies, because nothing changes.",
    body: identify,
    responses: { 200: z.strictObject({ machine: z.string(), seconds: z.int() }) },
    errors: ["machine", "bmc"],
    async handle({ body, operator, param, who }) {
      const { for: lasting = "30s", off = false } = body;
      if (milliseconds(lasting) > milliseconds(longest)) {
        const hint = "Use a shorter duration, and repeat the request when it expires";
        throw new ProblemError(422, "LO_HTTP_INVALID", `for: ${lasting} is longer than ${longest}`, { hint });
      }
      const machine = param("name");
      const seconds = off ? 0 : Math.max(1, Math.round(milliseconds(lasting) / 1000));
      await operator.identify(machine, seconds, who.name);
      return json({ machine, seconds });
    },
  }),
];
