import type { Clock, EventStore, RuntimeLog } from "#events";

/** What the processes of the site's functions need of the server. */
export interface SiteCodeSurroundings {
  readonly store: EventStore;
  readonly clock: Clock;
  readonly log: Pick<RuntimeLog, "note">;
  machineCount(): number;
  /** Hides the site's secrets in what its code prints and throws. */
  mask(text: string): string;
}
