import { z } from "zod";
import type { TokenRow } from "../../operator/port.ts";
import { answer, type Route, route } from "../route.ts";
import { component } from "../schema/component.ts";
import { moment } from "../schema/run.ts";

/** What a caller may do. */
export const role = z.enum(["viewer", "operator", "admin"]);

const tokenRow = component<TokenRow>()(
  "Token",
  z
    .strictObject({
      name: z.string(),
      role,
      expires: moment.exactOptional(),
      lastUse: z
        .strictObject({ at: moment, from: z.string().describe("an address; behind a proxy, the proxy's") })
        .exactOptional()
        .describe("may be some minutes old if another worker was asked"),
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
    answers: { 200: z.strictObject({ name: z.string(), role, site: z.string(), expires: moment.exactOptional() }) },
    async handle({ operator, who: { expires, name, role: mine } }) {
      return answer({ name, role: mine, site: operator.site, ...(expires !== undefined && { expires: new Date(expires).toISOString() }) });
    },
  }),
  route({
    id: "listTokens",
    tag: "access",
    method: "GET",
    path: "/v1/tokens",
    needs: "admin",
    summary: "who may use the API, until when, and when each last used it",
    answers: { 200: z.strictObject({ tokens: z.array(tokenRow) }) },
    handle: async ({ operator }) => answer({ tokens: await operator.tokens() }),
  }),
];
