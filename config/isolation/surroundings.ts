import type { Clock, EventStore, RuntimeLog } from "#events";

/** What the processes of the site's functions need of the server. */
export interface SiteCodeSurroundings {
  readonly store: EventStore;
  readonly clock: Clock;
  readonly log: Pick<RuntimeLog, "note">;
  /** How long to wait for the handshake, if the caller goes on without the functions and reloads them later. Default: until it ends. */
  readonly startWithinMs?: number | undefined;
  machineCount(): number;
  /** Hides the site's secrets in what its code prints and throws. */
  mask(text: string): string;
}
