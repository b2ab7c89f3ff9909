import type { Secret } from "./values.ts";

/** How Lightsout logs in to an HTTP server: with a token, with a user and a password, or not at all. */
export interface HttpLogin {
  readonly token?: Secret | undefined;
  readonly user?: string | undefined;
  readonly password?: Secret | undefined;
}

/** The header that carries a login. */
export function authorizationOf({ password, token, user }: HttpLogin): { authorization?: string } {
  if (token) return { authorization: `Bearer ${token.reveal()}` };
  return password ? { authorization: `Basic ${Buffer.from(`${user}:${password.reveal()}`).toString("base64")}` } : {};
}
