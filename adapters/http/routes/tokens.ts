import { z } from "zod";
import { timestamp } from "../../operator/schema/run.ts";
import { program, role, tokenRow } from "../../operator/schema/tokens.ts";
import { json, type Route, route } from "../route.ts";

/** Who may use the API. No response contains a token or its digest. */
export const tokenRoutes: readonly Route[] = [
  route({
    id: "whoami",
    tag: "access",
    method: "GET",
    path: "/v1/whoami",
    needs: "viewer",
    summary: "whose token this is, and for which site",
    responses: { 200: z.strictObject({ name: z.string(), role, program, site: z.string(), expires: timestamp.exactOptional() }) },
    async handle({ operator, who }) {
      const { expires, name } = who;
      return json({
        name,
        role: who.role,
        ...(who.program && { program: true }),
        site: operator.site,
        ...(expires !== undefined && { expires: new Date(expires).toISOString() }),
      });
    },
  }),
  route({
    id: "listTokens",
    tag: "access",
    method: "GET",
    path: "/v1/tokens",
    needs: "admin",
    summary: "the API tokens, with their expiry and last use",
    responses: { 200: z.strictObject({ tokens: z.array(tokenRow) }) },
    handle: async ({ operator }) => json({ tokens: await operator.tokens() }),
  }),
];
