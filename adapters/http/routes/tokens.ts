import { z } from "zod";
import type { TokenRow } from "../../operator/port.ts";
import { json, type Route, route } from "../route.ts";
import { component } from "../schema/component.ts";
import { timestamp } from "../schema/run.ts";

/** What a caller may do. */
export const role = z.enum(["viewer", "operator", "admin"]);

const program = z.literal(true).exactOptional().describe("the token belongs to a program");

const tokenRow = component<TokenRow>()(
  "Token",
  z
    .strictObject({
      name: z.string(),
      role,
      program,
      expires: timestamp.exactOptional(),
      lastUse: z
        .strictObject({ at: timestamp, from: z.string().describe("the client's address, or the proxy's if there is one") })
        .exactOptional()
        .describe("may be a few minutes out of date if the token was used on another instance"),
    })
    .describe("who may use the API"),
);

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
