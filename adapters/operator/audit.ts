import type { z } from "zod";
import type { auditNoted } from "#events";

/**
 * `request`: an event from a person or a program. `run`: how a run that somebody ordered has ended. `automatic`: what Lightsout did by
 * itself. `access`: links, logins and logouts. `refusal`: a known caller lacked the right.
 */
export const auditKinds = ["request", "run", "automatic", "access", "refusal"] as const;

/** Selects entries. `door` is a whole door, or the part before its `@`. `since` and `until` are ISO 8601. */
export type AuditFilter = { readonly [Key in "who" | "door" | "kind" | "what" | "machine" | "since" | "until"]?: string | undefined } & {
  readonly limit: number;
  readonly before?: number | undefined;
  readonly after?: number | undefined;
};

/** What belongs in the audit log and has no event of its own. `from` is the caller's address. */
export type Note = z.output<typeof auditNoted.schema> & { readonly by: string; readonly ingress?: string | undefined };
