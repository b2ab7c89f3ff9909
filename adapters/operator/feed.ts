import type { CloudEvent, Stop } from "#events";

/** A CloudEvent of the public feed. */
export interface PublicEvent
  extends Pick<CloudEvent, "specversion" | "id" | "source" | "type" | "subject" | "datacontenttype" | "lsversion" | "lsowner" | "data"> {
  /** When it was stored, ISO 8601. */
  readonly time: string;
  /** Its position in the store. Positions increase, with gaps. */
  readonly lsposition: number;
}

/** Selects events of the feed. */
export interface FeedFilter {
  /** One or more, separated by commas. */
  readonly type?: string | undefined;
  readonly machine?: string | undefined;
}

/** Events, oldest first, and the position after which to continue. */
export interface FeedPage {
  readonly events: readonly PublicEvent[];
  readonly position: number;
}

/** The site's events, as a viewer may read them. */
export interface EventFeed {
  /** The position of the newest stored event. */
  position(): Promise<number>;
  /** The next events after a position. The page can be empty although its position has advanced. */
  read(after: number): Promise<FeedPage & { readonly isLast: boolean }>;
  /** The newest matching events among the last 5,000. */
  recent(filter: FeedFilter, limit: number): Promise<FeedPage>;
  /** Calls `onEvent` with each matching event after a position, in order. */
  follow(filter: FeedFilter, after: number, onEvent: (event: PublicEvent) => void): Promise<Stop>;
}
