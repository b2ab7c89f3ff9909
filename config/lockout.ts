import type { Config } from "./schema/schema.ts";

/** Warns if tokens are required, and no person has a valid admin token. Single sign-on is no substitute: its provider can be down. */
export function lockoutWarnings({ http: { tokens } }: Config, now: number): { readonly message: string; readonly fix: string }[] {
  const hasAdmin = tokens.some(({ expires = Infinity, program, role }) => role === "admin" && !program && expires > now);
  if (tokens.length === 0 || hasAdmin) return [];
  const message = "Nobody has a valid admin token in http.tokens, and root needs a token too";
  return [{ message, fix: "Create one on Lightsout's host: lightsout token create <name> --role admin" }];
}
