import type { Role } from "../../operator/port.ts";
import type { Secret } from "../../values.ts";

/** `http.signOn`: an OpenID Connect provider, and the groups of each role. */
export interface SignOnSettings {
  readonly issuer: string;
  readonly clientId: string;
  readonly clientSecret: Secret;
  readonly clientAuth: "basic" | "post";
  readonly roles: Readonly<Record<Role, readonly string[]>>;
  readonly groupsClaim: string;
  readonly scopes?: readonly string[] | undefined;
  readonly ca?: Secret | undefined;
}

export const callbackPath = "/sign-on/callback";

/** The redirect URI to register at the provider. It follows from `http.url`, never from a request. */
export const redirectUriOf = (publicUrl: string): string => new URL(publicUrl + callbackPath).href;
