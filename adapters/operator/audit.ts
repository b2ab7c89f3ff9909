import type { z } from "zod";
import type { auditNoted } from "#events";

/**
 * `request`: an event from a person or a program. `run`: how a run that somebody ordered has ended. `automatic`: what Lightsout did by
 * itself. `access`: links, logins and logouts. `refusal`: a known caller lacked the right.
 */
export const auditKinds = ["request", "run", "automatic", "access", "refusal"] as const;

/** One line of the audit log. */
export interface AuditEntry {
  /** The position of its event in the store. */
  readonly seq: number;
  /** ISO 8601, by the store's clock. */
  readonly at: string;
  readonly kind: (typeof auditKinds)[number];
  readonly who: string;
  /** The interface and the host at which it arrived, such as `http@rack-a`; or `run/<id>` if a run has passed an order on. */
  readonly door?: string | undefined;
  /** The type of an event, the id of a function, or `what` of a `Note`. */
  readonly what: string;
  readonly machine?: string | undefined;
  readonly data: Readonly<Record<string, unknown>>;
}

/** Selects entries. `door` is a whole door, or the part before its `@`. `since` and `until` are ISO 8601. */
export type AuditFilter = { readonly [Key in "who" | "door" | "kind" | "what" | "machine" | "since" | "until"]?: string | undefined } & {
  readonly limit: number;
  readonly before?: number | undefined;
  readonly after?: number | undefined;
};

/** Newest first. A page can be short or empty although more follow. */
export interface AuditPage {
  readonly entries: readonly AuditEntry[];
  /** `before` of the next page; absent on the last one. */
  readonly next?: number | undefined;
}

/** What belongs in the audit log and has no event of its own. `from` is the caller's address. */
export type Note = z.output<typeof auditNoted.schema> & { readonly by: string; readonly ingress?: string | undefined };
