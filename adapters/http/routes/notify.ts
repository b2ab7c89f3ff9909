import { z } from "zod";
import { testMessage } from "../../operator/schema/notify.ts";
import { json, type Route, route } from "../route.ts";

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
    responses: { 200: z.strictObject({ sent: z.array(testMessage) }) },
    errors: ["person"],
    handle: async ({ body, operator, who }) => json({ sent: await operator.testMessages({ ...body, by: who.name }) }),
  }),
];
