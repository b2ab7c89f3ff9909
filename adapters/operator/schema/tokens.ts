import { z } from "zod";
import { type Infer, named } from "./component.ts";
import { timestamp } from "./run.ts";

/**
 * What a token may do: `viewer` reads; `operator` also starts runs, sets holds and approves; `admin` also changes trust and lists tokens.
 */
export const role = z.enum(["viewer", "operator", "admin"]);

export const program = z.literal(true).exactOptional().describe("the token belongs to a program");

/** A token's description, without the token itself or its digest. */
export const tokenRow = named(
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

export type Role = Infer<typeof role>;
export type TokenRow = Infer<typeof tokenRow>;
