import { z } from "zod";
import { json, type Route, route } from "../route.ts";

const result = z.strictObject({
  person: z.string(),
  service: z.string(),
  error: z.string().optional().describe("absent if the service accepted the message"),
});

/** Tests whether messages reach people. */
export const notifyRoutes: readonly Route[] = [
  route({
    id: "testMessages",
    tag: "access",
    method: "POST",
    path: "/v1/notify/test",
    needs: "operator",
    summary: "sends a test message to each address in people",
    body: z.strictObject({
      person: z.string().min(1).optional().describe("only to this person"),
      urgent: z.boolean().default(false).describe("sends the test as an urgent message, with sound"),
    }),
    responses: { 200: z.strictObject({ sent: z.array(result) }) },
    errors: ["person"],
    handle: async ({ body, operator, who }) => json({ sent: await operator.testMessages({ ...body, by: who.name }) }),
  }),
];
