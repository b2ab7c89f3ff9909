import type { Accepted, Place, RuntimeContext } from "#events";
import type { Chat } from "../chat/port.ts";
import type { OperatorApi, PlannedRun, Role } from "../operator/port.ts";

/** What the notifier works with. */
export interface NotifierContext {
  readonly runtime: Pick<RuntimeContext, "clock" | "localProblems" | "log" | "picture" | "site" | "specs" | "store" | "worker">;
  readonly operator: OperatorApi;
  readonly chats: readonly Chat[];
  readonly policy: NotifyPolicy;
  placeOf(machine: string): Place | undefined;
  /** How events name the entry point of a service, such as `telegram@rack-a`. */
  ingressOf(kind: string): string;
  /** Tells a monitor that Lightsout works. */
  readonly heartbeat?: ((signal: AbortSignal) => Promise<void>) | undefined;
  /** Whether this process has run for long enough to send the heartbeat. Default: it has. */
  readonly allowsHeartbeat?: ((signal: AbortSignal) => Promise<boolean>) | undefined;
}

/** Who is told what, and when. Times are milliseconds since the epoch. */
export interface NotifyPolicy {
  readonly roles: ReadonlyMap<string, Role>;
  /** In the order in which they are told. */
  readonly urgent: readonly string[];
  readonly normal: readonly string[];
  readonly news: readonly string[];
  /** Who gets the silent message about a recovery that has needed nobody. */
  readonly recoveries: readonly string[];
  readonly escalateMs: number;
  /** Where people open the dashboard. */
  readonly url: string | undefined;
  quietUntil(now: number): number | undefined;
  /** The first 09:00 of local time after `time`. */
  nextMorning(time: number): number;
  /** A local time as people read it, such as `Fri 03:15`. */
  localTime(time: number): string;
  /** A message with local times, such as `1 Jan 2027, 03:15`, in place of those in ISO 8601. */
  withLocalTimes(text: string): string;
}

/** A person from `people:` who has pressed or written something. */
export interface Caller {
  readonly name: string;
  /** The entry of `people:`, and the service that it has written on. */
  readonly person: string;
  readonly chat: string;
  readonly role: Role;
  requireRole(needed: Role): void;
  /** Adds a refusal to the audit log. `send` adds its own. */
  noteRefusal(detail: string): void;
  /** Sends an event in the caller's name. The same `id` is the same event. */
  send(event: { readonly type: string }, data: object, id: string): Promise<Accepted>;
  /** What would follow if the caller sent this event. Needs the role operator. */
  plan(event: { readonly type: string }, data: object): Promise<readonly PlannedRun[]>;
}

/** Sends the one event of a command or a button. */
export type Send = (event: { readonly type: string }, data: object) => Promise<Accepted>;
