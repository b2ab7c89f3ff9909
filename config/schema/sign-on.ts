import { z } from "zod";
import { ca, isConfidential } from "#adapters/chat/keys.ts";
import { choice, Refused, secret, section, text, urlLike } from "#adapters/values.ts";

const example = "https://auth.home.example";

/** A trailing slash is part of an issuer, so it stays. With the URL of the discovery document, openid-client would accept any issuer. */
const issuer = urlLike(
  /^https?:\/\/(?!.*\/\.well-known\/)[^\s@?#]+$/,
  example,
  new Refused("is not an issuer URL", `Write it like ${example}, without /.well-known/openid-configuration`),
).refine((url) => isConfidential(new URL(url)), { message: "The issuer needs https", params: { fix: `Write it like ${example}` } });

const groups = z.array(text("the name of a group")).default([]);

/** `http.signOn`: single sign-on for the dashboard. */
export const signOn = section({
  issuer: issuer.describe("Issuer URL of the OpenID Connect provider, with a trailing slash only if the provider has one."),
  clientId: text("the client ID").describe("Client ID of Lightsout at the provider."),
  clientSecret: secret.describe("Reference to the client secret."),
  clientAuth: choice(["basic", "post"]).prefault("basic").describe("How the secret is sent: client_secret_basic or client_secret_post."),
  roles: section({
    admin: groups.describe("Groups whose members are admins."),
    operator: groups.describe("Groups whose members are operators."),
    viewer: groups.describe("Groups whose members are viewers."),
  })
    .refine((roles) => Object.values(roles).flat().length > 0, {
      message: "No group has a role, so nobody could log in",
      params: { fix: "Write it like roles: { viewer: [staff] }" },
    })
    .describe("The groups of each role. The highest role wins; without one there is no access."),
  groupsClaim: text("the name of a claim").prefault("groups").describe("The claim with the groups, in the ID token or in UserInfo."),
  scopes: z
    .array(text("a scope"))
    .optional()
    .describe("Scopes besides openid; default profile, and groups if the provider lists and accepts it."),
  ca,
});
